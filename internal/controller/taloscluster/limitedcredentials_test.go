package taloscluster

import (
	"bytes"
	"crypto/tls"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

const teamSecret = "prod-team-credentials"

// A limitedBench runs the credential tasks of a cluster that has the limited credentials "team".
type limitedBench struct {
	*external
	t       *testing.T
	api     *writes
	cluster *v1alpha1.TalosCluster
	keys    *clusterPKI
}

func newLimitedBench(t *testing.T, objects ...client.Object) *limitedBench {
	t.Helper()
	b := &limitedBench{t: t, api: newWorld(t, newCluster()).api, cluster: newCluster()}
	for _, o := range objects {
		must(t, b.api.Create(t.Context(), o))
	}
	b.external = &external{kube: b.api, uncached: b.api, clock: newClock(), record: &events{}}
	b.cluster.Spec.ForProvider.Credentials = []v1alpha1.LimitedCredentials{
		{Name: "team", KubernetesGroups: []string{"viewers", "developers"}, TalosRoles: []string{"os:reader"}},
	}
	b.useBundle(0)
	return b
}

func (b *limitedBench) useBundle(i int) {
	b.t.Helper()
	data, _ := bundle(b.t, i)
	b.keys = &clusterPKI{bundle: parsedBundle(b.t, i)}
	must(b.t, client.IgnoreNotFound(b.api.Delete(b.t.Context(), pkiSecret(nil))))
	must(b.t, b.api.Create(b.t.Context(), pkiSecret(data, func(s *corev1.Secret) { s.SetFinalizers(nil) })))
}

// facts has the addresses of the TalosMachines.
func (b *limitedBench) facts() facts.Cluster {
	l, f := &v1alpha1.TalosMachineList{}, controlPlanes(3)
	must(b.t, b.api.List(b.t.Context(), l))
	for i := range l.Items {
		f.Machines[i].Address = l.Items[i].Spec.ForProvider.Address
	}
	return f
}

func (b *limitedBench) job() credentialsJob {
	return credentialsJob{kube: b.api, uncached: b.api, pkiStore: &pkiStore{uncached: b.api}, clock: b.clock, record: b.record}
}

func (b *limitedBench) isPending() bool {
	b.t.Helper()
	_, writes, err := b.job().pendingWrites(b.t.Context(), b.cluster, b.keys)
	must(b.t, err)
	return len(writes) > 0
}

// publish expects pending work, runs the job, and returns the data of the Secret.
func (b *limitedBench) publish() map[string][]byte {
	b.t.Helper()
	if !b.isPending() {
		b.t.Fatal("no write is pending")
	}
	for range 2 { // The write causes another run.
		if _, err := b.job().run(b.t.Context(), b.cluster); err != nil || b.isPending() {
			b.t.Fatalf("the job failed or is still pending: %v", err)
		}
	}
	return secretData(b.t, b.api, teamSecret)
}

func TestLimitedCredentialsFollowTheSpec(t *testing.T) {
	b := newLimitedBench(t)
	data := b.publish()
	pair, err := tls.X509KeyPair(data[keyClientCert], data[keyClientKey])
	if err != nil {
		t.Fatal(err)
	}
	talos, problem := inspectTalosconfig(data[keyTalosconfig], desiredCredentialsOf(b.cluster, b.facts(), b.keys))
	if problem != "" {
		t.Fatal(problem)
	}
	subject := pair.Leaf.Subject
	got := [][]string{{subject.CommonName}, slices.Sorted(slices.Values(subject.Organization)), talos.Subject.Organization}
	if diff := cmp.Diff([][]string{{"ichor:team"}, {"developers", "viewers"}, {"os:reader"}}, got); diff != "" {
		t.Errorf("user, groups and roles: -want, +got:\n%s", diff)
	}

	entry := &b.cluster.Spec.ForProvider.Credentials[0]
	entry.KubernetesGroups = []string{"viewers"}
	if groups := parseCertificate(b.publish()[keyClientCert]).Subject.Organization; !slices.Equal(groups, entry.KubernetesGroups) {
		t.Errorf("groups after a change: %q", groups)
	}
	entry.KubernetesGroups = nil
	if keys := slices.Collect(maps.Keys(b.publish())); !slices.Equal(keys, []string{keyTalosconfig}) {
		t.Errorf("keys without groups: %q", keys)
	}
	b.cluster.Spec.ForProvider.Credentials = nil
	if data := b.publish(); data != nil || b.cluster.Status.AtProvider.CredentialSecrets != nil {
		t.Errorf("a removed entry left %d keys and the status %q", len(data), b.cluster.Status.AtProvider.CredentialSecrets)
	}
}

func TestLimitedCredentialsAreRenewed(t *testing.T) {
	for name, change := range map[string]func(*limitedBench){
		"HalfOfLifetime": func(b *limitedBench) { b.clock = clocktesting.NewFakePassiveClock(testNow.Add(credentialsTTL / 2)) },
		"OtherCA":        func(b *limitedBench) { b.useBundle(1) },
		"Requested": func(b *limitedBench) {
			b.clock = clocktesting.NewFakePassiveClock(testNow.Add(time.Hour))
			annotated(v1alpha1.AnnotationRenewCredentials, b.clock.Now().Format(time.RFC3339))(b.cluster)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newLimitedBench(t)
			before := b.publish()
			change(b)
			for key, value := range b.publish() {
				if key != keyEndpoint && key != keyClusterCA && bytes.Equal(value, before[key]) {
					t.Errorf("%s was not renewed", key)
				}
			}
		})
	}
}

func TestLimitedCredentialsLeaveOtherSecrets(t *testing.T) {
	b := newLimitedBench(t, secret(teamSecret, "theirs", []byte("kept")))
	if _, err := b.job().run(t.Context(), b.cluster); err == nil || !strings.Contains(err.Error(), "belongs to another owner") {
		t.Errorf("error for a foreign Secret: %v", err)
	}
	admin, err := b.credentialsTask(t.Context(), b.cluster, controlPlanes(3), b.keys)
	if err != nil {
		t.Fatal(err)
	}
	if update, err := admin(t.Context(), b.cluster); err != nil || len(update.ConnectionDetails[keyKubeconfig]) == 0 {
		t.Errorf("the administrator's credentials were not issued: %v", err)
	}

	b.cluster.Spec.ForProvider.Credentials[0].Name = "other" // The next step in the message.
	if data := b.publish(); string(data["theirs"]) != "kept" || len(data) != 1 || secretData(t, b.api, "prod-other-credentials") == nil {
		t.Errorf("the foreign Secret has the keys %q, or the new Secret is missing", slices.Collect(maps.Keys(data)))
	}
}

func TestRenewalWaitsForLimitedCredentials(t *testing.T) {
	b := newLimitedBench(t)
	for _, want := range []bool{false, true} {
		if end, err := b.endRenewalTask(t.Context(), b.cluster, b.keys); err != nil || (end != nil) != want {
			t.Errorf("the renewal ends: %t, want %t; error: %v", end != nil, want, err)
		}
		_, err := b.job().run(t.Context(), b.cluster)
		must(t, err)
	}
}
