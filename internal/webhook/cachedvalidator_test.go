package webhook

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/test/kit"
	"github.com/maesh/provider-ichor/internal/validation"
)

// TestCachedValidator: what the cache finds nothing wrong with costs the API server nothing. All else is judged by what the API server says, and
// so is every delete.
func TestCachedValidator(t *testing.T) {
	site := &v1alpha1.ClusterProviderConfig{}
	site.SetName("site")
	site.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{"198.51.100.0/24"}}
	at := func(address string) func(*v1alpha1.TalosMachine) {
		return func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = address }
	}
	m, twin, cluster := newMachine("ns", "m", at("192.0.2.11")), newMachine("ns", "twin", at("192.0.2.11")), newCluster("ns", "prod", 1)
	cases := map[string]struct {
		cached, now []client.Object
		down        bool
		refusal     []string // none: admitted
	}{
		"Fine":             {cached: []client.Object{cluster}, down: true},
		"TwinThatIsGone":   {cached: []client.Object{cluster, twin}, now: []client.Object{cluster}},
		"Twin":             {cached: []client.Object{cluster, twin}, now: []client.Object{cluster, twin}, refusal: []string{"ns/twin"}},
		"PolicyThatIsGone": {cached: []client.Object{cluster, site}, now: []client.Object{cluster}},
		"Policy": {
			cached:  []client.Object{cluster, site},
			now:     []client.Object{cluster, site},
			refusal: []string{"MachineNotAllowed"},
		},
		"Doubt":             {cached: []client.Object{cluster, twin}, down: true, refusal: []string{errDown.Error()}},
		"ClusterJustBefore": {now: []client.Object{cluster}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			g := newGlance(t, tc.cached, tc.now, tc.down)
			warnings, err := g.ValidateCreate(t.Context(), m)
			expectRules(t, err, tc.refusal)
			if len(warnings) > 0 {
				t.Errorf("warned: %q", warnings)
			}
			_, err = g.ValidateUpdate(t.Context(), newMachine("ns", "m"), m)
			expectRules(t, err, tc.refusal)
		})
	}
	t.Run("Delete", func(t *testing.T) {
		first, second := newMachine("ns", "cp-1", allowed), newMachine("ns", "cp-2", allowed)
		first.SetUID("cp-1")
		first.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll}) // The API server's default.
		g := newGlance(t, []client.Object{cluster, first, second}, []client.Object{cluster, first}, false)
		_, err := g.ValidateDelete(t.Context(), first)
		expectRefusal(t, err, "LastControlPlane")
	})
}

// unsynced is a cache that waits for its first list.
type unsynced struct{}

func (unsynced) Get(ctx context.Context, _ client.ObjectKey, _ client.Object, _ ...client.GetOption) error {
	<-ctx.Done()
	return ctx.Err()
}

func (u unsynced) List(ctx context.Context, _ client.ObjectList, _ ...client.ListOption) error {
	return u.Get(ctx, client.ObjectKey{}, nil)
}

func TestValidationDoesNotWaitForTheCache(t *testing.T) {
	twin := newMachine("ns", "twin")
	server := fake.NewClientBuilder().WithScheme(api.Scheme()).WithObjects(newCluster("ns", "prod", 1), twin).Build()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		v := newMachineWebhook(
			indexOf(unsynced{}),
			server,
			survey.NewWith(server, nil, nil, clock.RealClock{}),
			validation.New(nil),
		)
		_, err := v.ValidateCreate(ctx, newMachine("ns", "m", func(m *v1alpha1.TalosMachine) { m.Spec = twin.Spec }))
		if expectRules(t, err, []string{"ns/twin"}); ctx.Err() != nil {
			t.Error("the request has timed out, so the API server admits the duplicate")
		}
	})
}

// TestWorkerDeleteListsNoMachines has an API server that takes too long to list machines, as it does with thousands.
func TestWorkerDeleteListsNoMachines(t *testing.T) {
	remove := func(m *v1alpha1.TalosMachine) error {
		t.Helper()
		m.SetManagementPolicies(xpv2.ManagementPolicies{xpv2.ManagementActionAll}) // The API server's default.
		server := slow{fake.NewClientBuilder().WithScheme(api.Scheme()).WithObjects(newCluster("ns", "prod", 1), m).Build()}
		v := newMachineWebhook(indexOf(down{}), server, survey.NewWith(server, nil, nil, clock.RealClock{}), validation.New(nil))
		_, err := v.ValidateDelete(t.Context(), m)
		return err
	}
	m := newMachine("ns", "w-1", allowed)
	m.SetUID("w-1")
	m.Spec.ForProvider.Role = v1alpha1.RoleWorker
	if err := remove(m); err != nil {
		t.Errorf("a worker: %v", err)
	}
	m.SetAnnotations(nil)
	expectRefusal(t, remove(m), "NotAllowed")
	if err := remove(newMachine("ns", "cp-1", allowed)); !errors.Is(err, errDown) {
		t.Errorf("a control plane, of which nobody knows whether it is the last: %v", err)
	}
}

// slow is an API server that lists nothing in time.
type slow struct{ client.Reader }

func (slow) List(context.Context, client.ObjectList, ...client.ListOption) error { return errDown }

// newGlance judges by a cache and by an API server, which may be down.
func newGlance(t *testing.T, cached, now []client.Object, isDown bool) *cachedValidator {
	t.Helper()
	cache := fake.NewClientBuilder().WithScheme(api.Scheme()).WithObjects(cached...).Build()
	server := client.Reader(fake.NewClientBuilder().WithScheme(api.Scheme()).WithObjects(now...).Build())
	if isDown {
		server = down{}
	}
	return newMachineWebhook(indexOf(cache), server, survey.NewWith(server, nil, nil, clock.RealClock{}), validation.New(nil))
}

func indexOf(cached client.Reader) *survey.Indexed {
	return survey.Index(cached, kit.Informers{From: cached})
}
