package survey

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestBlockingDuplicateClaims(t *testing.T) {
	type changes = []func(*v1alpha1.TalosMachine)
	elsewhere := inNamespace("elsewhere")
	sameAddress := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = "addr-cp-1" }
	sameUUID := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "uuid-cp-1" }
	observed := func(m *v1alpha1.TalosMachine) { m.Status.AtProvider.UUID = "uuid-cp-1" }
	annotated := func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.UUID = ""
		meta.SetExternalName(m, "uuid-cp-1")
	}
	deleting := func(m *v1alpha1.TalosMachine) {
		m.SetFinalizers([]string{"example.org/keep"})
		m.SetDeletionTimestamp(new(metav1.Unix(1, 0)))
	}
	for name, tc := range map[string]struct {
		mine, other changes
		want        bool
	}{
		"ApprovedElsewhere":           {other: changes{elsewhere, sameAddress}, want: true},
		"ApprovedUUIDElsewhere":       {other: changes{elsewhere, sameUUID}, want: true},
		"ObservedUUIDElsewhere":       {other: changes{elsewhere, annotated, observed}, want: true},
		"ExternalName":                {other: changes{annotated}, want: true},
		"ExternalNameElsewhere":       {other: changes{elsewhere, annotated}},
		"Unapproved":                  {other: changes{unapproved, sameUUID}},
		"UnapprovedElsewhere":         {other: changes{elsewhere, unapproved, sameAddress}},
		"UnapprovedAndDeleting":       {other: changes{elsewhere, unapproved, sameAddress, deleting}},
		"BothUnapproved":              {mine: changes{unapproved}, other: changes{unapproved, sameAddress}, want: true},
		"BothUnapprovedElsewhere":     {mine: changes{unapproved}, other: changes{elsewhere, unapproved, sameAddress}},
		"ApprovedBlocksTheUnapproved": {mine: changes{unapproved}, other: changes{elsewhere, sameAddress}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			mine, other := machineObject("cp-1", tc.mine...), machineObject("other", tc.other...)
			s, _ := surveyor(t, closed{}, cluster(), mine, other)
			f, err := s.Objects(t.Context(), home)
			if err != nil {
				t.Fatal(err)
			}
			m, _ := f.Machine("uid-cp-1")
			twins, err := indexed(t, other).CachedDuplicates(t.Context(), mine)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]bool{tc.want, tc.want}, []bool{len(m.SameMachine) > 0, len(twins) > 0}); diff != "" {
				t.Errorf("blocked in a survey and at admission: -want, +got:\n%s", diff)
			}
		})
	}
}

func TestLiveUUIDIsClaimedElsewhere(t *testing.T) {
	mine := machineObject("cp-1", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "" })
	twin := machineObject("twin", inNamespace("elsewhere"), func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.UUID = "uuid-cp-1" })
	server := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(cluster(), mine, twin).Build()
	access := &fakeAccess{configured: threeMembers(), kubeErr: errors.New("no API server")}
	f, err := NewWith(server, indexed(t, mine, twin), access, clock.RealClock{}).Cluster(t.Context(), home, "uid-cp-1")
	if m, _ := f.Machine("uid-cp-1"); err != nil || !cmp.Equal(m.SameMachine, []string{"elsewhere/twin"}) {
		t.Errorf("got the duplicates %q and the error %v, want the machine of the other namespace", m.SameMachine, err)
	}
}

// A catchingUp cache has the first state until its time has come.
type catchingUp struct {
	CachedReader

	at      time.Time
	current CachedReader
}

func (c catchingUp) Find(ctx context.Context, keys ...string) ([]*v1alpha1.TalosMachine, error) {
	if time.Now().Before(c.at) {
		return c.CachedReader.Find(ctx, keys...)
	}
	return c.current.Find(ctx, keys...)
}

func (c catchingUp) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	if time.Now().Before(c.at) {
		return c.CachedReader.Get(ctx, key, o, opts...)
	}
	return c.current.Get(ctx, key, o, opts...)
}

func TestSurveyFindsEarlierClaimsWithoutListingOtherNamespaces(t *testing.T) {
	version := func(v string) func(*v1alpha1.TalosMachine) {
		return func(m *v1alpha1.TalosMachine) { m.ResourceVersion = v }
	}
	moved := func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Address = "addr-twin" }
	mine, twin := machineObject("cp-1", moved, version("12")), machineObject("twin", inNamespace("elsewhere"), version("11"))
	for name, tc := range map[string]struct {
		cached []client.Object
		lag    time.Duration
		// isNewestGone adds a member to the list, which is deleted immediately afterward.
		isNewestGone bool
		// want is nil if the survey must fail.
		want []string
	}{
		"NewMachine":     {lag: time.Second, want: []string{"elsewhere/twin"}},
		"ChangedAddress": {cached: []client.Object{machineObject("cp-1", version("9"))}, lag: time.Second, want: []string{"elsewhere/twin"}},
		"LaterStatus":    {cached: []client.Object{machineObject("cp-1", moved, version("10"))}, lag: time.Second, want: []string{"elsewhere/twin"}},
		"DeletedMember":  {cached: []client.Object{mine, twin}, lag: time.Hour, isNewestGone: true, want: []string{"elsewhere/twin"}},
		"StuckCache":     {cached: []client.Object{machineObject("cp-1", version("9"))}, lag: time.Hour},
	} {
		server := fake.NewClientBuilder().WithScheme(scheme(t)).WithObjects(cluster(), mine, twin).WithInterceptorFuncs(interceptor.Funcs{
			List: func(ctx context.Context, c client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
				if (&client.ListOptions{}).ApplyOptions(opts).Namespace == "" {
					return errors.New("all namespaces were listed")
				}
				err := c.List(ctx, l, opts...)
				if machines, ok := l.(*v1alpha1.TalosMachineList); ok && tc.isNewestGone {
					machines.Items = append(machines.Items, *machineObject("cp-2", version("13")))
				}
				return err
			},
		}).Build()
		synctest.Test(t, func(t *testing.T) {
			cached := catchingUp{CachedReader: indexed(t, tc.cached...), at: time.Now().Add(tc.lag), current: indexed(t, mine, twin)}
			f, err := NewWith(server, cached, closed{}, clock.RealClock{}).Objects(t.Context(), home)
			m, _ := f.Machine("uid-cp-1")
			if diff := cmp.Diff(tc.want, m.SameMachine); diff != "" || (err == nil) != (tc.want != nil) {
				t.Errorf("%s: error %v; -want, +got:\n%s", name, err, diff)
			}
		})
	}
}
