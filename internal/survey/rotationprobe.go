package survey

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/rotation"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// maxProbes is how many machines are queried concurrently.
const maxProbes = 32

// RotationClients give access to the PKI of a cluster during a CA rotation.
type RotationClients interface {
	Bundle() *pki.Bundle
	TakenOn(ctx context.Context, address string) error
}

// A RotationMachine is the part of the Talos API that ProbeRotation reads.
type RotationMachine interface {
	talos.IdentityReader
	Config(ctx context.Context) (talos.Config, error)
}

// ProbeRotation queries every machine of a rotation, uncached. It returns why machines do not serve clients as the current phase requires,
// and the phases of their configurations. Before the first phase, it only checks that the machines are reachable.
func ProbeRotation(
	ctx context.Context, f facts.Cluster, c RotationClients, open func(address string) RotationMachine,
) (missing map[facts.MachineID]string, progress map[facts.MachineID]rotation.Progress) {
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxProbes)
	missing, progress = map[facts.MachineID]string{}, map[facts.MachineID]rotation.Progress{}
	bundle := c.Bundle()
	for _, m := range rotation.Targets(f) {
		g.Go(func() error {
			p, err := probeMachine(ctx, c, open(m.Address), bundle, m)
			mu.Lock()
			defer mu.Unlock()
			if progress[m.ID] = p; err != nil {
				missing[m.ID] = err.Error()
			}
			return nil
		})
	}
	_ = g.Wait() // The errors are in the result.
	return missing, progress
}

// probeMachine returns the phases of one machine, and an error unless the machine serves clients as the current phase requires.
func probeMachine(
	ctx context.Context, c RotationClients, api RotationMachine, b *pki.Bundle, m facts.Machine,
) (rotation.Progress, error) {
	uuid, err := talos.Pin{UUID: m.UUID, HardwareAddress: m.HardwareAddress}.Identify(ctx, api)
	if err != nil || b.Rotation() == nil {
		return rotation.Progress{}, err
	}
	if m.UUID != "" && uuid != m.UUID {
		return rotation.Progress{}, fmt.Errorf("the machine at its address has UUID %s, expected %s", uuid, m.UUID)
	}
	config, err := api.Config(ctx)
	if err != nil {
		return rotation.Progress{}, err
	}
	return progressOf(b, config), c.TakenOn(ctx, m.Address)
}

func progressOf(b *pki.Bundle, config talos.Config) rotation.Progress {
	p := rotation.Progress{Running: phaseOf(b, config.Active)}
	switch disk, known := config.OnDisk(); {
	case !known:
		p.Disk = facts.Unknown[string]("the machine has only received configurations in try mode since it booted")
	case bytes.Equal(disk, config.Active):
		p.Disk = p.Running
	default:
		p.Disk = phaseOf(b, disk)
	}
	return p
}

func phaseOf(b *pki.Bundle, config []byte) facts.Known[string] {
	phase, err := b.PhaseOf(config)
	if err != nil {
		return facts.Unknown[string](err.Error())
	}
	return facts.Of(string(phase))
}

// PodsTrust reports whether the CA that Kubernetes publishes to the pods in kube-system includes a certificate.
func PodsTrust(ctx context.Context, open func() (kubernetes.Interface, error), ca []byte) facts.Known[bool] {
	ctx, cancel := context.WithTimeout(ctx, nodeBudget)
	defer cancel()
	kube, err := open()
	if err != nil {
		return facts.Unknown[bool](err.Error())
	}
	published, err := kube.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
	if err != nil {
		return facts.Unknown[bool](err.Error())
	}
	return facts.Of(strings.Contains(published.Data["ca.crt"], strings.TrimSpace(string(ca))))
}
