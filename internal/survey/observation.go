package survey

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

const whyNotObserved = "it is not read when a single machine is observed"

// An Observation is the state that one machine reported to Observe.
type Observation struct {
	// Live is the state of the machine. EtcdService, and Nodename on a control plane node, are not queried and are unknown; the Cache
	// provides them.
	Live facts.Live
	// Unmet lists the unmet readiness conditions that Talos reports in the booting and running stages.
	Unmet []string
	// AwaitsAPIServer is true if a control plane has just booted, and is ready only because Talos ignores static pods without a status.
	AwaitsAPIServer bool
	// Config is the running and the persisted configuration, including secrets. It is unknown in maintenance mode.
	Config facts.Known[talos.Config]
	// Etcd is the status of the machine's etcd member. It is unknown for workers.
	Etcd facts.Known[talos.EtcdStatus]
	// Image is the Talos image that the machine runs.
	Image facts.Known[talos.Image]
	// HardwareAddresses are the permanent MAC addresses of the machine.
	HardwareAddresses facts.Known[[]string]
	// Volumes are the volumes for the status. Disks and Links are read only in maintenance mode and during an installation.
	Volumes facts.Known[[]facts.Volume]
	Disks   facts.Known[Disks]
	Links   facts.Known[[]talos.Link]
}

// Disks are the writable disks of a machine.
type Disks struct {
	All []talos.Disk
	// System is the device on which Talos is installed, or empty.
	System string
}

func readDisks(ctx context.Context, m Machine) (d Disks, err error) {
	if d.All, err = m.Disks(ctx); err != nil {
		return d, err
	}
	if d.System, err = m.SystemDisk(ctx); talos.ClassOf(err) == talos.NotFound {
		return d, nil
	}
	return d, err
}

// Observe reads the identity and the state of one machine. It makes at most six calls, plus four after each boot, two while the machine
// is not ready, one for a pinned hardware address, and one for volumes. An unreachable machine results in a classified error from package
// talos, and is never reported as nonexistent.
func (s *Surveyor) Observe(ctx context.Context, m *v1alpha1.TalosMachine, a Access) (Observation, error) {
	ctx, cancel := context.WithTimeout(ctx, budgetOf(a.Machine(m.Address())))
	defer cancel()
	id, err := locate(ctx, a, locator{
		address: m.Address(), maintenanceAddress: m.Spec.ForProvider.MaintenanceAddress, fingerprint: pinnedFingerprint(m),
		pin: talos.Pin{UUID: m.PinnedUUID(), HardwareAddress: m.PinnedHardwareAddress()},
	})
	if err != nil {
		return Observation{}, err
	}
	if id.mode == facts.Maintenance {
		const why = "the machine is in maintenance mode"
		return Observation{
			Live: observeMaintenance(ctx, id), Unmet: id.status.Unmet,
			Config: facts.Unknown[talos.Config](why),
			Etcd:   facts.Unknown[talos.EtcdStatus](why),
			Image:  known(id.talosAPI.Image(ctx)), HardwareAddresses: known(id.talosAPI.HardwareAddresses(ctx)),
			Volumes: facts.Of[[]facts.Volume](nil), Disks: known(readDisks(ctx, id.talosAPI)), Links: known(id.talosAPI.Links(ctx)),
		}, nil
	}

	o := Observation{
		Live: facts.Live{
			Mode: facts.Configured, UUID: id.uuid,
			Nodename: facts.Unknown[string](whyNotObserved), EtcdService: facts.Unknown[string](whyNotObserved),
		},
		Etcd: facts.Unknown[talos.EtcdStatus](whyNoEtcd),
	}
	var status talos.Status
	var g sync.WaitGroup
	g.Go(func() {
		status, err = id.talosAPI.Status(talos.ForNewMachine(ctx, m.Status.AtProvider.Install != nil))
		if err == nil && m.Spec.ForProvider.Role == v1alpha1.RoleControlPlane {
			o.Etcd = observeMember(ctx, id.talosAPI, status)
		}
	})
	g.Go(func() { o.Live.TalosVersion = known(id.talosAPI.Version(ctx)) })
	if m.Spec.ForProvider.Role != v1alpha1.RoleControlPlane {
		g.Go(func() { o.Live.Nodename = known(id.talosAPI.Nodename(ctx)) }) // The Cache covers control planes.
	}
	g.Go(func() {
		// Read the boot ID first. If a later read returns the same ID, the configuration was read during that boot.
		o.Live.BootID = known(id.talosAPI.BootID(ctx))
		o.Config = known(id.talosAPI.Config(ctx))
	})
	if g.Wait(); err != nil {
		return Observation{}, err
	}
	if setStatus(&o.Live, status); o.Live.IsInstalling() {
		o.Disks, o.Links = known(readDisks(ctx, id.talosAPI)), known(id.talosAPI.Links(ctx))
	}
	o.Live.Member, o.Unmet = memberOf(o.Etcd), status.Unmet
	o.Image = s.images.get(m.GetUID(), o.Live, func() (talos.Image, error) { return id.talosAPI.Image(ctx) })
	o.HardwareAddresses = s.hardwareAddresses.get(m.GetUID(), o.Live, func() ([]string, error) { return id.talosAPI.HardwareAddresses(ctx) })
	o.Volumes = observeVolumes(ctx, id.talosAPI, m.Spec.ForProvider.Reset.Wipe, o)
	o.AwaitsAPIServer = s.awaitsAPIServer(ctx, m, a, o.Live)
	return o, nil
}

// serverStartLimit is how long after a boot the API server counts as starting. Later, a firewall may be what refuses the connection.
const serverStartLimit = 3 * time.Minute

// awaitsAPIServer probes the API server of a ready control plane until it has started, once for each boot.
func (s *Surveyor) awaitsAPIServer(ctx context.Context, m *v1alpha1.TalosMachine, a Access, live facts.Live) (awaits bool) {
	if m.Spec.ForProvider.Role != v1alpha1.RoleControlPlane || live.Stage != stageRunning || !live.Ready {
		return false
	}
	at := m.Address()
	s.startedServers.get(m.GetUID(), live, func() (done struct{}, _ error) {
		booted, err := a.Machine(at).BootTime(ctx)
		if err != nil || s.clock.Since(booted).Abs() >= serverStartLimit {
			return done, err
		}
		pods, err := a.Machine(at).StaticPods(ctx)
		probe := connect.Refused
		if pod, ok := facts.Find(pods, isAPIServer); ok {
			probe = a.Ready(ctx, net.JoinHostPort(address.Host(at), pod.Port))
		}
		if awaits = err == nil && (probe == connect.Refused || probe == connect.NotReady); awaits {
			err = errors.New("the API server is starting")
		}
		return done, err
	})
	return awaits
}

// observeMember reads the status of a control plane node's etcd member. It first checks the service of a machine that is not running and
// ready, because Talos blocks the call while etcd is down.
func observeMember(ctx context.Context, talosAPI Machine, status talos.Status) facts.Known[talos.EtcdStatus] {
	if status.Stage == stageRunning && status.Ready {
		return known(talosAPI.EtcdStatus(ctx))
	}
	service, err := talosAPI.EtcdService(ctx)
	if why := whyEtcdIsDown(service, err); why != "" {
		return facts.Unknown[talos.EtcdStatus](why)
	}
	return known(askEtcd(ctx, service.Unhealthy, talosAPI.EtcdStatus))
}

// pinnedFingerprint returns the fingerprint that a machine in maintenance mode must present. The value in the spec applies only until the
// machine is first configured. The fingerprint changes on every boot, so it would later prevent the provider from recognizing a reset
// machine.
func pinnedFingerprint(m *v1alpha1.TalosMachine) string {
	if meta.GetExternalName(m) != "" {
		return ""
	}
	return m.Spec.ForProvider.MaintenanceFingerprint
}
