package webhook

import (
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestDuplicates(t *testing.T) {
	ns, elsewhere := newNamespace(t), newNamespace(t)
	const uuid = "4c4c4544-0044-4a10-8030-b9c04f303733"
	first := newMachine(ns, "first", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = uuid })
	create(t, first)
	known(t, first)
	address := first.Spec.ForProvider.Address
	same := func(change func(*v1alpha1.TalosMachineParameters)) func(*v1alpha1.TalosMachine) {
		return func(m *v1alpha1.TalosMachine) { change(&m.Spec.ForProvider) }
	}
	cases := map[string]struct {
		namespace string
		change    func(*v1alpha1.TalosMachineParameters)
		refusal   []string
	}{
		"Address": {
			namespace: ns,
			change:    func(p *v1alpha1.TalosMachineParameters) { p.Address = address },
			refusal:   []string{"spec.forProvider.address", address},
		},
		"AddressElsewhere": {
			namespace: elsewhere,
			change:    func(p *v1alpha1.TalosMachineParameters) { p.Address = address },
			refusal:   []string{"spec.forProvider.address", address},
		},
		"AddressWithPort": {
			namespace: ns,
			change:    func(p *v1alpha1.TalosMachineParameters) { p.Address = address + ":50000" },
			refusal:   []string{"spec.forProvider.address", address},
		},
		"UUID": {
			namespace: ns,
			change:    func(p *v1alpha1.TalosMachineParameters) { p.UUID = uuid },
			refusal:   []string{"spec.forProvider.uuid", uuid},
		},
		"UUIDUpperCase": {
			namespace: elsewhere,
			change:    func(p *v1alpha1.TalosMachineParameters) { p.UUID = strings.ToUpper(uuid) },
			refusal:   []string{"spec.forProvider.uuid", strings.ToUpper(uuid)},
		},
		"OtherPort": {namespace: ns, change: func(p *v1alpha1.TalosMachineParameters) { p.Address = address + ":50001" }},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			says := tc.refusal
			if says != nil {
				says = append(says, ns+"/first", "Correct the wrong value")
			}
			m := newMachine(tc.namespace, "create-"+strings.ToLower(name), same(tc.change))
			expectRules(t, api.Create(t.Context(), m), says)

			m = newMachine(tc.namespace, "update-"+strings.ToLower(name))
			create(t, m)
			tc.change(&m.Spec.ForProvider)
			if tc.refusal == nil {
				return // The machine just created has the address now.
			}
			expectRules(t, api.Update(t.Context(), m), says)
		})
	}
	t.Run("OfADeletingMachine", func(t *testing.T) {
		m := newMachine(ns, "leaving", leftAlone, kept)
		create(t, m)
		expectAdmitted(t, api.Delete(t.Context(), m))
		expectGone(t, m)
		moved := m.DeepCopy()
		moved.Spec.ForProvider.Address = address
		if err := api.Update(t.Context(), moved); err == nil || !strings.Contains(err.Error(), "is already used by") {
			t.Errorf("got %v, want the refusal of a duplicate", err)
		}
		m.SetFinalizers(nil)
		expectAdmitted(t, api.Update(t.Context(), m))
	})
	t.Run("AnythingElseOfItself", func(t *testing.T) {
		first.Spec.ForProvider.Hostname = "other"
		expectAdmitted(t, api.Update(t.Context(), first))
	})
}

func TestImmutable(t *testing.T) {
	ns := newNamespace(t)
	bundle := func(name string) func(*v1alpha1.TalosCluster) {
		return func(c *v1alpha1.TalosCluster) {
			c.Spec.ForProvider.SecretsRef = &v1alpha1.SecretsBundleReference{Name: name}
		}
	}
	network := func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Network = &v1alpha1.ClusterNetwork{DNSDomain: "cluster.local"}
	}
	cluster := func(o client.Object) *v1alpha1.TalosClusterParameters {
		return &o.(*v1alpha1.TalosCluster).Spec.ForProvider
	}
	machine := func(o client.Object) *v1alpha1.TalosMachineParameters {
		return &o.(*v1alpha1.TalosMachine).Spec.ForProvider
	}
	cases := map[string]struct {
		object  client.Object
		change  func(client.Object)
		refusal []string // none: admitted
	}{
		"SecretsRefAppears": {
			object:  newCluster(ns, "appears", 3),
			change:  func(o client.Object) { cluster(o).SecretsRef = &v1alpha1.SecretsBundleReference{Name: "new-pki"} },
			refusal: []string{"spec.forProvider.secretsRef is immutable", "cannot become new-pki/secrets.yaml", "create another TalosCluster"},
		},
		"SecretsRefVanishes": {
			object:  newCluster(ns, "vanishes", 3, bundle("old-pki")),
			change:  func(o client.Object) { cluster(o).SecretsRef = nil },
			refusal: []string{"spec.forProvider.secretsRef is immutable", "cannot become unset", "create another TalosCluster"},
		},
		"SecretsRefChanges": {
			object:  newCluster(ns, "changes", 3, bundle("old-pki")),
			change:  func(o client.Object) { cluster(o).SecretsRef.Name = "new-pki" },
			refusal: []string{"spec.forProvider.secretsRef is immutable", "cannot become new-pki/secrets.yaml", "create another TalosCluster"},
		},
		"SecretsRefStays": {
			object: newCluster(ns, "stays", 3, bundle("old-pki")),
			change: func(o client.Object) { cluster(o).ControlPlane.Count = 5 },
		},
		"NetworkVanishes": {
			object:  newCluster(ns, "network-vanishes", 3, network),
			change:  func(o client.Object) { cluster(o).Network = nil },
			refusal: []string{"spec.forProvider.network is immutable"},
		},
		"NetworkChanges": {
			object:  newCluster(ns, "network-changes", 3, network),
			change:  func(o client.Object) { cluster(o).Network.DNSDomain = "other.local" },
			refusal: []string{"spec.forProvider.network is immutable"},
		},
		"NetworkStays": {
			object: newCluster(ns, "network-stays", 3, network),
			change: func(o client.Object) { cluster(o).ControlPlane.Count = 5 },
		},
		"RoleChanges": {
			object:  newMachine(ns, "role"),
			change:  func(o client.Object) { machine(o).Role = v1alpha1.RoleWorker },
			refusal: []string{"spec.forProvider.role", `"worker"`, "is immutable", "delete this TalosMachine and create a new one"},
		},
		"ApprovedTakenBack": {
			object:  newMachine(ns, "taken-back"),
			change:  func(o client.Object) { machine(o).Approved = false },
			refusal: []string{"spec.forProvider.approved cannot be changed back to false", "delete the TalosMachine"},
		},
		"ApprovedGiven": {
			object: newMachine(ns, "given", unapproved),
			change: func(o client.Object) { machine(o).Approved = true },
		},
		"ClusterRefChanges": {
			object:  newMachine(ns, "moved"),
			change:  func(o client.Object) { machine(o).ClusterRef.Name = "staging" },
			refusal: []string{"spec.forProvider.clusterRef is immutable", "staging", "delete this TalosMachine and create a new one"},
		},
		"ClusterRefResolves": {
			object: newMachine(ns, "resolves", unresolved),
			change: func(o client.Object) { machine(o).ClusterRef = &v1alpha1.ClusterReference{Name: "prod"} },
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			create(t, tc.object)
			tc.change(tc.object)
			expectRules(t, api.Update(t.Context(), tc.object), tc.refusal)
		})
	}
}

func expectRules(t *testing.T, err error, refusal []string) {
	t.Helper()
	if refusal == nil {
		expectAdmitted(t, err)
		return
	}
	expectRefusal(t, err, refusal...)
}
