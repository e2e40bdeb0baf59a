package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// replaceHolderChecks verify the removal of the healthy control plane node that holds the virtual IP.
func (s *suite) replaceHolderChecks() []probe.Check {
	var polls outageMeter
	var holder *guest.Machine
	removeHolder := func(ctx context.Context) error {
		return steps(s.remove(s.member(holder)), s.eventually(bootLimit, inMaintenance(holder)))(ctx)
	}
	return []probe.Check{
		{
			Name: "the holder of the virtual IP leaves etcd and returns to maintenance mode",
			Run:  steps(s.pollEndpoint(&polls), s.chooseHolder(&holder), removeHolder, s.healthyControlPlanes()),
		},
		{Name: "the Kubernetes API was unavailable for at most 10 seconds", Run: polls.stop(s.out, movedEndpointLimit)},
	}
}

// replaceFailed verifies the replacement of a control plane node that loses power while it holds the virtual IP.
var replaceFailed = trio.booted(scenario{name: "replace-failed", checks: func(s *suite) []probe.Check {
	var polls outageMeter
	var failed *guest.Machine
	patch := func(ctx context.Context, format string, args ...any) error {
		return s.kube.Patch(ctx, s.member(failed), client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...)))
	}
	requestRemoval := func(ctx context.Context) error {
		return errors.Join(
			patch(ctx, `{"metadata":{"annotations":{%q:"true"}},"spec":{"forProvider":{"unreachable":{"policy":%q}}}}`,
				v1alpha1.AnnotationAllowDelete, v1alpha1.UnreachableRemoveMember),
			s.kube.Delete(ctx, s.member(failed)))
	}
	replace := steps(s.bootSpare, s.approveSpare, s.eventually(bootLimit, requestRemoval),
		s.throttled(s.eventually(rolloutLimit, s.onAll(isReady, hasVoters(controlPlanes)))))
	acceptDisk := func(ctx context.Context) error {
		return patch(ctx, `{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationAcceptUnwipedDisk, failed.UUID)
	}
	awaitsWipe := func(ctx context.Context) error {
		m := s.member(failed)
		if err := s.kube.Get(ctx, client.ObjectKeyFromObject(m), m); err != nil {
			return err
		}
		return expect("the reason of Removal", string(m.GetCondition(v1alpha1.TypeRemoval).Reason), reasons.DiskNotWiped)
	}
	isGone := func(ctx context.Context) error { return s.isGone(s.member(failed))(ctx) }
	return []probe.Check{
		{
			Name: "the holder of the virtual IP loses power, and the replacement takes its place in etcd",
			Run: steps(s.pollEndpoint(&polls), s.chooseHolder(&failed), func(context.Context) error { return failed.PowerOff() },
				s.eventually(bootLimit, s.hasHolder), yielding(s.spare(), replace)),
		},
		{
			Name: "the removal ends when the unwiped disk is accepted, and the cluster is healthy",
			Run: steps(s.eventually(bootLimit, awaitsWipe), acceptDisk,
				s.throttled(steps(s.eventually(bootLimit, isGone), s.healthyControlPlanes()))),
		},
		{Name: "the Kubernetes API was unavailable only until the lease expired", Run: polls.stop(s.out, lostEndpointLimit)},
	}
}})

func (s *suite) spare() *guest.Machine { return s.network.Machines[len(s.network.Machines)-1] }

func (s *suite) member(g *guest.Machine) *v1alpha1.TalosMachine {
	return &v1alpha1.TalosMachine{ObjectMeta: s.objectMeta(memberName(g))}
}

// chooseHolder returns a step that finds the holder of the virtual IP, and no longer counts it among the guests under test.
func (s *suite) chooseHolder(holder **guest.Machine) func(context.Context) error {
	return s.eventually(queryTimeout, func(ctx context.Context) (err error) {
		if *holder, err = s.holderOfVirtualIP(ctx); err == nil {
			s.exclude(*holder)
		}
		return err
	})
}

// exclude no longer counts a guest among the guests under test.
func (s *suite) exclude(excluded *guest.Machine) {
	s.guests = slices.DeleteFunc(slices.Clone(s.guests), func(g *guest.Machine) bool { return g == excluded })
}

func (s *suite) bootSpare(ctx context.Context) error {
	return errors.Join(s.spare().PowerOn(), s.await(ctx, bootLimit, inMaintenance(s.spare())))
}

// approveSpare adds the spare machine as a control plane node, and as a guest under test.
func (s *suite) approveSpare(ctx context.Context) error {
	g := s.spare()
	recipe, err := s.readRecipe("Virtual IP with static addresses")
	if err != nil {
		return err
	}
	m := s.newMachine(memberName(g), v1alpha1.RoleControlPlane, g)
	p := &m.Spec.ForProvider
	p.MaintenanceAddress, p.HardwareAddress = g.MaintenanceAddress.String(), g.HardwareAddress
	p.ConfigPatches = recipe.ControlPlanes.ConfigPatches
	for i, patch := range p.ConfigPatches {
		p.ConfigPatches[i].Inline = strings.ReplaceAll(patch.Inline, "192.0.2.", strings.TrimSuffix(guest.Host.String(), "1"))
	}
	s.guests = append(slices.Clone(s.guests), g)
	return s.create(ctx, m)
}
