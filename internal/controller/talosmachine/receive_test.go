package talosmachine

import (
	"context"
	"errors"
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// allowOnly has the site allow machines in a range only. No machine refers to the object that says so.
func (b *bench) allowOnly(cidr string) {
	b.t.Helper()
	p := &v1alpha1.ClusterProviderConfig{Name: "site"}
	p.Spec.MachinePolicy = &v1alpha1.MachinePolicy{Addresses: []string{cidr}}
	b.must(b.mgmt.Create(context.Background(), p))
	b.forget()
}

// TestPolicyAppliesToExistingMachine: what was admitted before the site said which machines there may be gets nothing either,
// neither its first configuration nor a changed one.
func TestPolicyAppliesToExistingMachine(t *testing.T) {
	blank := func(t *testing.T) *bench {
		b, _ := newBlank(t)
		return b
	}
	changed := func(change func(*v1alpha1.TalosMachineParameters)) func(t *testing.T) *bench {
		return func(t *testing.T) *bench {
			b := newConfigured(t, four[:1], []string{"w-1"})
			b.change("w-1", func(m *v1alpha1.TalosMachine) { change(&m.Spec.ForProvider) })
			return b
		}
	}
	cases := map[string]func(t *testing.T) *bench{
		"First":   blank,
		"Changed": changed(func(p *v1alpha1.TalosMachineParameters) { p.Node.Labels = map[string]string{"rack": "r1"} }),
		"Reboot":  changed(func(p *v1alpha1.TalosMachineParameters) { p.Install.Disk = "/dev/sdz" }),
	}
	for name, begin := range cases {
		t.Run(name, func(t *testing.T) {
			b := begin(t)
			b.allowOnly("198.51.100.0/24")
			for range 4 {
				b.pass("w-1")
			}
			if sent := b.sent(); len(sent) > 0 {
				t.Errorf("it was sent: %q", sent)
			}
			on := v1alpha1.TypeConfigApplied
			if name == "First" {
				on = xpv2.TypeSynced // Crossplane keeps only annotations of what was marked while something was created.
			} else {
				b.wantReason("w-1", on, corev1.ConditionFalse, reasons.MachineNotAllowed)
			}
			if c := b.condition(
				"w-1",
				on,
			); !strings.Contains(c.Message, "198.51.100.0/24") ||
				!strings.Contains(c.Message, `ClusterProviderConfig "site"`) {
				t.Errorf("the condition does not say why: %+v", c)
			}
			if h := b.lockHolder(); h != nil {
				t.Errorf("the lock is kept by %v", h)
			}
			b.must(b.mgmt.Delete(context.Background(), &v1alpha1.ClusterProviderConfig{Name: "site"}))
			for range 4 {
				b.pass("w-1")
			}
			if len(b.sent()) == 0 {
				t.Error("nothing was sent when the site allowed it again")
			}
		})
	}
}

// unreadable has no policies to tell.
type unreadable struct{ client.Reader }

func (r unreadable) List(ctx context.Context, l client.ObjectList, o ...client.ListOption) error {
	if _, ok := l.(*v1alpha1.ClusterProviderConfigList); ok {
		return errors.New("the API server is down")
	}
	return r.Reader.List(ctx, l, o...)
}

// TestUnreadablePolicyRefuses: that a policy cannot be read does not mean that there is none.
func TestUnreadablePolicyRefuses(t *testing.T) {
	b, _ := newBlank(t)
	b.conn.reader = unreadable{b.conn.reader}
	for range 4 {
		b.pass("w-1")
	}
	if sent := b.sent(); len(sent) > 0 {
		t.Errorf("it was sent: %q", sent)
	}
	if c := b.condition("w-1", xpv2.TypeSynced); !strings.Contains(c.Message, "cannot read the machine policies") {
		t.Errorf("Synced does not say why: %+v", c)
	}
}
