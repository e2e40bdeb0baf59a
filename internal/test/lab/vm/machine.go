package vm

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// A machine is the simulated machine of a VirtualMachine.
type machine struct {
	p       *Provider
	due     time.Time
	started lab.Machine
}

func (m *machine) sync(ctx context.Context, o *unstructured.Unstructured) (_ status, err error) {
	if m.p.isDown(o) {
		return status{address: m.started.Address, uuid: m.started.UUID, failure: HostDown}, nil
	}
	if m.started.Name == "" {
		if time.Now().Before(m.due) {
			return status{}, nil
		}
		if !m.reserveQuota() {
			return status{failure: QuotaExceeded}, nil
		}
		spec := lab.MachineSpec{Name: MachineName(o), Address: Field(o, "address"), TalosVersion: Field(o, "diskImage")}
		if spec.Installed = spec.TalosVersion != ""; spec.Address == "" {
			spec.Address = m.p.allocateAddress().String()
		}
		if m.started, err = m.p.o.Fleet.Add(ctx, spec); err != nil {
			return status{}, err
		}
	}
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	if m.p.hidden == o.GetName() {
		return status{uuid: m.started.UUID}, nil
	}
	return status{address: m.started.Address, uuid: m.started.UUID}, nil
}

func (m *machine) reserveQuota() bool {
	m.p.mu.Lock()
	defer m.p.mu.Unlock()
	if m.p.quota > 0 && m.p.running >= m.p.quota {
		return false
	}
	m.p.running++
	return true
}

func (m *machine) destroy(ctx context.Context, o *unstructured.Unstructured) error {
	m.p.o.Monitor.checkVMEnd(ctx, o)
	if m.started.Name == "" {
		return nil
	}
	m.p.mu.Lock()
	m.p.running--
	m.p.mu.Unlock()
	if _, err := m.p.o.Fleet.At(ctx, m.started.Address); err != nil {
		return nil //nolint:nilerr // A scenario has destroyed the machine.
	}
	return m.p.o.Fleet.Destroy(ctx, m.started.Name)
}

func (*machine) close() {}
