package crashsweep

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// observationPeriod spans several poll intervals of the provider.
const observationPeriod = 12 * time.Second

// loseDisk boots a control plane with an empty disk, and checks that the provider does not reinstall it without permission.
func (s *sweep) loseDisk(ctx context.Context) error {
	if err := s.up(ctx); err != nil {
		return err
	}
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.createMarker(ctx), s.lab.Fleet.Lose(ctx, a.Before.Name)); err != nil {
		return err
	}
	if _, err := s.bootWithEmptyDisk(ctx, a.Object.Name); err != nil {
		return err
	}
	return errors.Join(lab.Pause(ctx, observationPeriod), probe.Untouched(ctx, s.lab.Fleet, "", a.From))
}

// bootWithEmptyDisk powers on a lost machine, waits until it reports DiskLost, and returns the message.
func (s *sweep) bootWithEmptyDisk(ctx context.Context, name string) (message string, err error) {
	object, err := s.machine(ctx, name)
	if err != nil {
		return "", err
	}
	m, err := s.lab.Fleet.At(ctx, object.Spec.ForProvider.Address)
	if err != nil {
		return "", err
	}
	if err := s.lab.Fleet.SetPower(ctx, m.Name, true); err != nil {
		return "", err
	}
	err = s.await(ctx, name+" reports that its disk is lost", func(ctx context.Context) error {
		object, err := s.machine(ctx, name)
		ready := object.GetCondition(xpv2.TypeReady)
		if message = ready.Message; err == nil && ready.Reason != reasons.DiskLost {
			err = fmt.Errorf("the reason is %s: %s", ready.Reason, message)
		}
		return err
	})
	return message, errors.Join(err, s.lab.Fleet.KeepDisk(ctx, m.Name))
}

func (s *sweep) reinstallControlPlane(ctx context.Context) (request, error) {
	a, err := s.firstControlPlane(ctx)
	if err != nil {
		return a, err
	}
	return a, s.operate(ctx, v1alpha1.OperationReinstall, a.Object.Name)
}

// checkRejoined checks that the stale etcd member was removed before the machine was configured, that no other mutating call was sent, and
// that the Kubernetes data survived.
func (s *sweep) checkRejoined(ctx context.Context, a request) error {
	sent, err := s.lab.Fleet.Changes(ctx, "", a.From)
	if err != nil {
		return err
	}
	if len(sent) != 2 || sent[0].Method != probe.CallRemoveMember || sent[0].Machine == a.Before.Name ||
		sent[1].Method != probe.CallApply || sent[1].Machine != a.Before.Name {
		return fmt.Errorf("the calls are %v; want a member removal through another machine, then the configuration of %s", sent, a.Before.Name)
	}
	return s.checkMarker(ctx)
}

// rejoinLostMachines returns the lost control planes to a restored cluster, with the annotation that their conditions suggest.
func (s *sweep) rejoinLostMachines(ctx context.Context) error {
	_, names, err := s.controlPlanes(ctx)
	if err != nil {
		return err
	}
	for _, name := range names[1:] {
		message, err := s.bootWithEmptyDisk(ctx, name)
		if err != nil {
			return err
		}
		prefix := v1alpha1.AnnotationRejoin + `: "`
		at := strings.LastIndex(message, prefix) // The message may name an expired value first.
		if at < 0 {
			return fmt.Errorf("%s does not report how to rejoin: %s", name, message)
		}
		value, _, _ := strings.Cut(message[at+len(prefix):], `"`)
		err = s.change(ctx, name, func(m *v1alpha1.TalosMachine) {
			metav1.SetMetaDataAnnotation(&m.ObjectMeta, v1alpha1.AnnotationRejoin, value)
		})
		if err != nil {
			return err
		}
	}
	err = s.await(ctx, "every machine has rejoined", func(ctx context.Context) error { return s.serves(ctx, declared, workers) })
	return errors.Join(err, s.resetWatch(ctx))
}
