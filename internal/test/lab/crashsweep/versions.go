package crashsweep

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// installEnds is how much longer the end of an upgrade may take than that of other jobs: a provider that does not know how an installation
// ended gives it that long.
const installEnds = 6 * time.Minute

// Patch versions that are declared first.
const (
	firstTalos      = 9
	firstKubernetes = 4
)

// versions that are declared now. They only ever go up, one patch at a time.
func (s *sweep) versions() v1alpha1.ClusterVersions {
	return cmp.Or(s.fixedVersions, v1alpha1.ClusterVersions{
		Talos:      fmt.Sprintf("v1.13.%d", firstTalos+s.upgrades),
		Kubernetes: fmt.Sprintf("v1.35.%d", firstKubernetes+s.kubernetesUpgrades),
	})
}

func (s *sweep) upgrade(ctx context.Context) (request, error) {
	s.upgrades++
	return request{}, s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) { p.Versions = s.versions() })
}

func (s *sweep) upgradeKubernetes(ctx context.Context) (request, error) {
	s.kubernetesUpgrades++
	return request{}, s.edit(ctx, func(p *v1alpha1.TalosClusterParameters) { p.Versions = s.versions() })
}

// upgraded wants every machine to run the declared Talos, and everything at rest.
func (s *sweep) upgraded(ctx context.Context, a request) error {
	declared, err := s.machines(ctx)
	if err != nil {
		return err
	}
	for i := range declared {
		m, err := s.lab.Fleet.At(ctx, declared[i].Spec.ForProvider.Address)
		if err != nil {
			return err
		}
		if want := s.versions().Talos; m.TalosVersion != want {
			return fmt.Errorf("%s runs Talos %s, want %s", m.Name, m.TalosVersion, want)
		}
	}
	return s.rolledOut(ctx, a)
}

// oneInstallation wants each machine to have had its turn, and nothing else that disturbs.
func (s *sweep) oneInstallation(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	return installations(sent, a.killed)
}

// installations wants each machine to have been told once to install, and once to reboot. Whoever was killed just before an installation
// has left one that never began: the machine has to reboot once more, or nobody could know.
func installations(sent []lab.RPC, killed bool) error {
	installs, reboots := map[string]int{}, map[string]int{}
	for _, c := range sent {
		switch c.Method {
		case probe.CallInstall:
			installs[c.Machine]++
		case probe.CallReboot:
			reboots[c.Machine]++
		case probe.CallPull, probe.CallForfeit: // Neither disturbs.
		default:
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
	}
	order, err := probe.InTurns(sent, probe.CallInstall, probe.CallReboot)
	if err != nil {
		return err
	}
	if len(order) != declared+workers {
		return fmt.Errorf("%d machines were upgraded, want %d", len(order), declared+workers)
	}
	for _, m := range order {
		more := reboots[m] - 1
		if installs[m] != 1 || more < 0 || more > 1 || (more == 1 && !killed) {
			return fmt.Errorf("%s received %d install calls and %d reboot calls", m, installs[m], reboots[m])
		}
		killed = killed && more == 0
	}
	return nil
}

// twoTurns wants each machine to have been changed in one go, or in two: API servers go first, and kubelets follow when all of them have.
func (s *sweep) twoTurns(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	turns, last := map[string]int{}, ""
	for _, c := range sent {
		if c.Method == probe.CallPull { // Everybody has the images before anything changes.
			continue
		}
		if c.Method != probe.CallApply {
			return fmt.Errorf("unexpected call %s to %s", c.Method, c.Machine)
		}
		if c.Machine != last {
			turns[c.Machine]++
			last = c.Machine
		}
		if turns[c.Machine] > 2 {
			return fmt.Errorf("%s was updated more than twice", c.Machine)
		}
	}
	if len(turns) != declared+workers {
		return fmt.Errorf("%d machines were changed, want %d", len(turns), declared+workers)
	}
	return nil
}

// edit the cluster as a person does, who looks again when somebody else was faster.
func (s *sweep) edit(ctx context.Context, f func(*v1alpha1.TalosClusterParameters)) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		c := &v1alpha1.TalosCluster{}
		if err := s.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: clusterName}, c); err != nil {
			return err
		}
		f(&c.Spec.ForProvider)
		return s.kube.Update(ctx, c)
	})
}
