package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pkgv1 "github.com/crossplane/crossplane/apis/v2/pkg/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

const (
	leaderLease = "crossplane-leader-election-provider-ichor"
	// handoverLimit is shorter than the duration of leaderLease, so a replica that leads again within it did not wait for the expiry.
	handoverLimit = 45 * time.Second
	// tryTimeout is the try mode timeout at the wait interval of the lab.
	tryTimeout = 20 * wait

	liveArgument = "--event-ttl=2h"
	livePatch    = `configPatches: [{scope: ControlPlane, inline: "cluster: {apiServer: {extraArgs: {event-ttl: 2h}}}"}]`
	rebootPatch  = `controlPlanes: {configPatches: [{inline: "machine: {files: [{op: create, path: /var/a, permissions: 420, content: a}]}"}]}`
)

// edit returns a step that merges YAML into the spec in the topology file, and applies the file.
func (s *selfManaged) edit(yaml string) func(context.Context) error {
	return func(ctx context.Context) error {
		return s.follow(ctx, []guideStep{{edit: yaml, script: "kubectl apply -f " + guideCluster + ".yaml"}})
	}
}

// disrupt starts a disruption and waits for its effect and for an idle cluster. It checks how the provider's pods ended meanwhile.
func (s *selfManaged) disrupt(ctx context.Context, reboots int, start, hasEffect func(context.Context) error) error {
	from, err := s.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	before, leaderless := s.crossplane.PodEndings(providerPackage), time.Duration(0)
	err = sequence(ctx, start, s.until("the change is complete", func(ctx context.Context) error {
		if lease, err := s.leader(ctx); err == nil {
			leaderless = max(leaderless, time.Since(lease.RenewTime.Time))
		}
		return sequence(ctx, hasEffect, s.isIdle)
	}))
	if err != nil {
		return err
	}
	after := s.crossplane.PodEndings(providerPackage)
	evicted, killed := after.Deleted-before.Deleted, after.Killed-before.Killed
	s.sayf("        %d provider pods were evicted and %d were killed by a reboot; the longest time without a leader was %s\n",
		evicted, killed, leaderless.Round(time.Second))
	calls, err := s.lab.Fleet.Changes(ctx, "", from)
	switch got := probe.Count(calls, probe.CallReboot); {
	case err != nil || got != reboots:
		return errors.Join(err, fmt.Errorf("the machines received %d Reboot calls, want %d", got, reboots))
	case s.size > 1 && (evicted == 0 || killed > 0 || leaderless > handoverLimit):
		return errors.New("the provider was not evicted before each reboot, or did not hand over its leadership")
	case s.size == 1 && (evicted > 0 || killed < reboots):
		return errors.New("the provider was evicted from the only Node, or survived its reboot")
	}
	return nil
}

func (s *selfManaged) leader(ctx context.Context) (coordinationv1.LeaseSpec, error) {
	lease := &coordinationv1.Lease{}
	err := s.kube.Get(ctx, client.ObjectKey{Namespace: crossplane.Namespace, Name: leaderLease}, lease)
	return lease.Spec, err
}

// rebootEach runs a disruption after which each Node must have a new boot ID.
func (s *selfManaged) rebootEach(ctx context.Context, start, isComplete func(context.Context) error) error {
	before, err := s.boots(ctx)
	if err != nil {
		return err
	}
	return s.disrupt(ctx, s.size, start, func(ctx context.Context) error {
		return errors.Join(isComplete(ctx), s.eachNode(ctx, func(n *corev1.Node) bool { return n.Status.NodeInfo.BootID != before[n.Name] }))
	})
}

func (s *selfManaged) changeWithReboot(ctx context.Context) error {
	return s.rebootEach(ctx, s.edit(rebootPatch), s.isIdle)
}

func (s *selfManaged) rebootAll(ctx context.Context) error {
	start := func(ctx context.Context) error {
		_, err := s.shell(ctx, "ichorctl operation run Reboot --of=prod --role=controlplane --name=reboot")
		return err
	}
	return s.rebootEach(ctx, start, func(ctx context.Context) error {
		op := &v1alpha1.TalosOperation{}
		if err := s.object(ctx, "reboot", op); err != nil || op.Status.Phase != v1alpha1.OperationSucceeded {
			return errors.Join(err, fmt.Errorf("the operation is %s: %s", op.Status.Phase, op.Status.Message))
		}
		return nil
	})
}

func (s *selfManaged) upgradeTalos(ctx context.Context) error {
	return s.rebootEach(ctx, s.edit("versions: {talos: "+nextTalos+"}"), func(ctx context.Context) error {
		return s.eachNode(ctx, func(n *corev1.Node) bool { return strings.Contains(n.Status.NodeInfo.OSImage, nextTalos) })
	})
}

func (s *selfManaged) upgradeKubernetes(ctx context.Context) error {
	return s.disrupt(ctx, 0, s.edit("versions: {kubernetes: "+nextKubernetes+"}"), func(ctx context.Context) error {
		return s.eachNode(ctx, func(n *corev1.Node) bool { return n.Status.NodeInfo.KubeletVersion == nextKubernetes })
	})
}

// replaceOwnMachine replaces the machine of a provider pod with the spare machine.
func (s *selfManaged) replaceOwnMachine(ctx context.Context) error {
	pods := &corev1.PodList{}
	if err := s.kube.List(ctx, pods, client.HasLabels{pkgv1.LabelProvider}); err != nil || len(pods.Items) == 0 {
		return errors.Join(err, errors.New("the provider has no pod"))
	}
	node := pods.Items[0].Spec.NodeName
	removal, err := probe.NewRemoval(ctx, s.kube, s.lab.Fleet, client.ObjectKey{Namespace: namespace, Name: node})
	if err != nil {
		return err
	}
	name := strings.TrimPrefix(node, guideCluster+"-")
	start := s.edit(fmt.Sprintf("{controlPlanes: {machines: [{name: cp-4, address: %s, install: {disk: /dev/sda}, approved: true}]}, "+
		"removals: [%s]}", s.address(s.size+1), name))
	err = s.disrupt(ctx, 0, start, func(ctx context.Context) error {
		return errors.Join(removal.Gone(ctx, s.kube, s.out), removal.Left(ctx, s.lab.Fleet))
	})
	if err != nil {
		return err
	}
	return errors.Join(s.editGuideSpec(func(spec map[string]any) { dropControlPlane(spec, name) }), s.edit("")(ctx))
}

func (s *selfManaged) changeLive(ctx context.Context) error {
	return sequence(ctx, s.edit(livePatch), s.until("the change is complete", s.hasLiveChange))
}

// hasLiveChange requires an idle cluster whose API servers all run with livePatch.
func (s *selfManaged) hasLiveChange(ctx context.Context) error {
	return errors.Join(s.isIdle(ctx), s.eachNode(ctx, func(n *corev1.Node) bool {
		pod := &corev1.Pod{}
		return s.kube.Get(ctx, client.ObjectKey{Namespace: "kube-system", Name: "kube-apiserver-" + n.Name}, pod) == nil &&
			slices.Contains(pod.Spec.Containers[0].Command, liveArgument)
	}))
}

// changeInOutage stops the Kubernetes API from the start of a try until Talos has reverted it.
func (s *selfManaged) changeInOutage(ctx context.Context) error {
	const fault = "kubernetes-down"
	m, err := s.lab.Fleet.At(ctx, s.address(1))
	if err != nil {
		return err
	}
	from, err := s.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	hasTries := func(want int) func(context.Context) error {
		return func(ctx context.Context) error {
			calls, err := s.lab.Fleet.Changes(ctx, "", from)
			tries := slices.DeleteFunc(calls, func(c lab.RPC) bool { return !strings.Contains(strings.ToLower(c.Detail), "try") })
			if err != nil || len(tries) != want {
				return errors.Join(err, fmt.Errorf("the machine received %d tries, want %d", len(tries), want))
			}
			return nil
		}
	}
	return sequence(ctx, s.edit(livePatch), s.until("the try has started", hasTries(1)),
		func(ctx context.Context) error { return s.lab.Fleet.SetFault(ctx, m.Name, fault, true) },
		func(ctx context.Context) error { return lab.Pause(ctx, tryTimeout) },
		func(ctx context.Context) error { return s.lab.Fleet.SetFault(ctx, m.Name, fault, false) },
		s.until("the change is complete", s.hasLiveChange), hasTries(2))
}
