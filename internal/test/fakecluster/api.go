package fakecluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// An API is a client of one machine. It implements all Talos client interfaces of the product.
type API struct {
	kit.Answers

	m           *Machine
	maintenance bool
	pin         string // the expected fingerprint in maintenance mode
}

func (a API) fail(op string, c talos.Class, text string) error {
	return &talos.Error{Op: op, Address: a.m.Address, Class: c, Err: errors.New(text)}
}

// reach returns the error of a call that fails before the machine handles it.
func (a API) reach(op string) error {
	switch m := a.m; {
	case m.cluster.Dead():
		return ErrKilled
	case m.Down != "" || m.Unreachable || (m.StuckIn == "" && slices.Contains([]string{Resetting, Rebooting, Wiping}, m.Stage)):
		return a.fail(op, talos.Unreachable, cmp.Or(m.Down, "connection refused"))
	case m.HandshakeError != 0:
		return a.fail(op, m.HandshakeError, "authentication handshake failed")
	case a.maintenance && m.Active != nil:
		return a.fail(op, talos.CertificateRequired, "certificate required")
	case a.pin != "" && a.pin != m.Fingerprint:
		return a.fail(op, talos.FingerprintMismatch, "the maintenance certificate does not match the pinned fingerprint")
	case !a.maintenance && !m.hasClusterPKI():
		return a.fail(op, talos.WrongCluster, "signed by unknown authority")
	case m.denies(op):
		return a.fail(op, talos.Denied, "not authorized")
	}
	return nil
}

func (m *Machine) hasClusterPKI() bool {
	return m.Active != nil && !m.Foreign && m.identify().ClusterID == m.cluster.id
}

func (m *Machine) denies(op string) bool {
	return m.Denies == op || (m.Bootless && op == "BootID") || (m.Secretive && op == "Config") || (m.Imageless && op == "Image")
}

// call runs handle with the cluster locked, if the call reaches the machine.
func (a API) call(op string, handle func() error) error {
	m := a.m
	m.cluster.Lock()
	defer m.cluster.Unlock()
	if err := a.reach(op); err != nil {
		return err
	}
	err := handle()
	if m.AfterCall != nil && m.AfterCall(op) {
		m.AfterCall = nil
	}
	return err
}

// write performs and records a call that changes the machine. op is the method name, optionally with an argument in parentheses.
// Only OnChange receives the other arguments.
func (a API) write(op string, effect func() error, args ...string) error {
	method, _, _ := strings.Cut(op, "(")
	return a.call(method, func() error {
		if a.m.OnChange != nil {
			a.m.OnChange(strings.Join(append([]string{op}, args...), " "))
		}
		takesEffect, err := true, error(nil)
		if a.m.Fault != nil {
			takesEffect, err = a.m.Fault(op)
		}
		if takesEffect {
			err = cmp.Or(err, effect())
		}
		a.m.cluster.Wrote(a.m.Name + ": " + op)
		return err
	})
}

// change is write for an effect that cannot fail.
func (a API) change(op string, effect func(), args ...string) error {
	return a.write(op, func() error { effect(); return nil }, args...)
}

// read returns the state from which kit.Answers serves a read.
func (a API) read(op string) (s kit.State, err error) {
	m := a.m
	err = a.call(op, func() error {
		defer func() {
			if m.Questions++; m.Questions == m.RebootsAfter {
				m.loadConfig()
			}
		}()
		if (op == "EtcdStatus" || op == "EtcdMembers") && !m.servesEtcd() {
			return a.fail(op, talos.Other, "etcd does not run")
		}
		if op == "EtcdService" && m.runsMedium {
			return a.fail(op, talos.NotFound, "the machine has no etcd service yet")
		}
		s = kit.State{
			UUID: m.UUID, HardwareAddresses: m.HardwareAddresses, BootID: m.bootID(), Nodename: m.Hostname(), Version: m.Talos,
			Image: m.image(), BootTime: m.bootTime, Checkpoint: m.checkpoint,
			Config: kit.Config(m.Active, m.Persistent, m.saved, m.tried), Volumes: m.volumes(), Pods: m.Pods, Kubelet: m.Kubelet,
			Disks: m.Disks, SystemDisk: m.SystemDisk, Links: m.links(),
			Service: m.etcdService(), Data: m.Database.Leftover, Alarms: slices.Clone(m.cluster.Alarms), Manifests: m.cluster.Manifests,
		}
		if s.Service.State == "Failed" {
			s.Data = m.Member != 0
		}
		if s.Pods == nil && m.IsControlPlane() {
			s.Pods = []talos.StaticPod{kit.APIServer()}
		}
		switch op {
		case "Status":
			s.Status = m.status()
		case "EtcdStatus", "EtcdMembers":
			s.Etcd, s.Members = m.etcdStatus()
		}
		return nil
	})
	return s, err
}

// SetCheckpoint stores a value, which survives a reset. It is not recorded as a change of the machine.
func (a API) SetCheckpoint(_ context.Context, value string) error {
	return a.call("SetCheckpoint", func() error {
		if a.m.checkpoint = value; a.m.isInstalled {
			a.m.cluster.Violatedf("a META write has erased the upgrade fallback of %s", a.m.Name)
		}
		return nil
	})
}

// Close does nothing. An API stays with the machine that had the address when it was created, as a session does.
func (API) Close() {}

// ApplyConfig gives the machine a configuration.
func (a API) ApplyConfig(_ context.Context, data []byte, mode talos.Mode) error {
	m := a.m
	return a.change(fmt.Sprintf("ApplyConfig(%d)", mode), func() {
		if m.before != nil && bytes.Equal(data, m.before.Active) {
			m.goBack()
		}
		m.before, m.saved = nil, true
		m.resetNodename()
		if mode == talos.Staged {
			m.Persistent = data
			return
		}
		if m.Active == nil {
			m.Stage, m.runsMedium = Booting, m.Installer != nil && m.SystemDisk == ""
		}
		m.Active, m.Persistent = data, data
		if m.cluster.OnConfig != nil && mode == talos.NoReboot {
			m.cluster.OnConfig(m)
		}
	}, string(data))
}

// resetNodename makes the hostname of a new configuration take effect.
func (m *Machine) resetNodename() {
	if m.cluster.isDetailed() {
		m.Nodename = ""
	}
}

// TryConfig applies a configuration until the machine reverts it.
func (a API) TryConfig(_ context.Context, data []byte, revertAfter time.Duration) error {
	m := a.m
	return a.change("TryConfig", func() {
		was := *m
		m.before, m.Active, m.tried = &was, data, true
		if m.resetNodename(); m.cluster.isDetailed() {
			m.revertAt = m.cluster.clock.Now().Add(revertAfter)
		}
		if m.cluster.OnConfig != nil {
			m.cluster.OnConfig(m)
		}
	}, string(data), revertAfter.String())
}

// Bootstrap starts a new etcd cluster, unless the machine has etcd data.
func (a API) Bootstrap(context.Context) error {
	m, c := a.m, a.m.cluster
	hasData := false
	err := a.change("Bootstrap", func() {
		if c.isDetailed() && len(c.Members) > 0 {
			c.Violatedf("%s was bootstrapped although etcd exists", m.Name)
		}
		if m.EtcdStartState != "" {
			m.Etcd, m.EtcdStartState = talos.Service{State: m.EtcdStartState, Says: "no space left on device"}, ""
		} else if hasData = m.Member != 0; !hasData {
			m.BeginEtcd()
		}
	})
	if hasData {
		return a.fail("Bootstrap", talos.AlreadyExists, "etcd data directory is not empty")
	}
	return err
}

// ForfeitLeadership makes another member the leader.
func (a API) ForfeitLeadership(context.Context) error {
	c := a.m.cluster
	return a.change("ForfeitLeadership", func() {
		for _, other := range c.Machines {
			if other.Member != a.m.Member && c.isVoter(other.Member) && other.up() {
				c.Leader = other.Member
			}
		}
	})
}

// LeaveEtcd removes the machine's own member.
func (a API) LeaveEtcd(ctx context.Context) error {
	m, c := a.m, a.m.cluster
	c.Lock()
	m.Leaves, m.OpenLeaves = m.Leaves+1, m.OpenLeaves+1
	c.Unlock()
	defer func() {
		c.Lock()
		defer c.Unlock()
		m.OpenLeaves--
	}()
	if m.LeaveHangs {
		<-m.Leaving
	} else if m.Leaving != nil {
		select {
		case <-m.Leaving:
		case <-ctx.Done():
			if m.LeavesLate {
				c.Lock()
				defer c.Unlock()
				_ = c.RemoveMember(m.Member) // The caller has stopped waiting for the result.
			}
			return a.fail("LeaveEtcd", talos.Ambiguous, "canceled")
		}
	}
	return a.write("LeaveEtcd", func() error {
		if m.LeaveFails {
			return a.fail("LeaveEtcd", talos.Other, "etcdserver: request timed out")
		}
		return a.removeMember("LeaveEtcd", m.Member)
	})
}

// RemoveMember removes that of another machine.
func (a API) RemoveMember(_ context.Context, id uint64) error {
	return a.write(fmt.Sprintf("RemoveMember(%x)", id), func() error { return a.removeMember("RemoveMember", id) })
}

func (a API) removeMember(op string, id uint64) error {
	if err := a.m.cluster.RemoveMember(id); err != nil {
		return a.fail(op, talos.Other, err.Error())
	}
	return nil
}

// Reset wipes the machine.
func (a API) Reset(_ context.Context, o talos.ResetOptions) error {
	m, c := a.m, a.m.cluster
	return a.change("Reset", func() {
		if label := m.wipeVolumes(o.Wipe); label != "" {
			c.Violatedf("Talos rejects the reset of %s, because volume %s is not located", m.Name, label)
			return
		}
		if slices.Equal(o.Wipe, []string{"EPHEMERAL"}) {
			m.Stage = Wiping
			return
		}
		isProtected := c.HasQuorum() || (c.isDetailed() && !c.Teardown)
		if c.isListed(m.Member) && m.IsControlPlane() && isProtected && len(c.Members) > 1 {
			c.Violatedf("I2: %s was reset while etcd lists its member", m.Name)
		}
		if !slices.Contains(o.Wipe, "STATE") || !slices.Contains(o.Wipe, "EPHEMERAL") {
			c.Violatedf("%s was reset without wiping both STATE and EPHEMERAL: %q", m.Name, o.Wipe)
		}
		if !m.IgnoresReset {
			m.Stage = Resetting
		}
	}, o.Wipe...)
}

// Reboot the machine.
func (a API) Reboot(_ context.Context, mode talos.RebootMode) error {
	return a.change("Reboot", func() { a.m.Stage, a.m.RebootMode = Rebooting, mode })
}

// Shutdown turns the machine off.
func (a API) Shutdown(context.Context) error {
	return a.change("Shutdown", func() {
		if a.m.cluster.isDetailed() {
			a.m.Down = "no route to host"
		} else {
			a.m.Unreachable = true
		}
	})
}

// Rollback switches the default boot entry and reboots. After an installation, the other entry is the running version.
func (a API) Rollback(context.Context) error {
	return a.change("Rollback", func() {
		if a.m.Stage = Rebooting; a.m.Next != "" {
			a.m.Earlier, a.m.Next, a.m.isInstalled = a.m.Next, "", false
		} else {
			a.m.Next = a.m.Earlier
		}
	})
}

// Defragment gives back what the machine's member of etcd does not use.
func (a API) Defragment(context.Context) error {
	return a.change("Defragment", func() { a.m.Unused = 0 })
}

// SendSnapshot keeps what is sent.
func (a API) SendSnapshot(_ context.Context, read func(to io.Writer) error) error {
	var data bytes.Buffer
	if err := read(&data); err != nil {
		return err
	}
	return a.change("SendSnapshot", func() { a.m.Snapshot = data.String() })
}

// Recover begins another etcd with it.
func (a API) Recover(context.Context) error {
	return a.change("Recover", func() {
		m, c := a.m, a.m.cluster
		for _, o := range c.Machines {
			if o.IsControlPlane() && o.Member != 0 && !o.Unreachable && o.Down == "" {
				c.Violatedf("etcd begins on %s, and %s has data of another one", m.Name, o.Name)
			}
		}
		revision, err := kit.StartRevision([]byte(m.Snapshot))
		if err != nil {
			c.Violatedf("%s starts etcd without a valid snapshot: %v", m.Name, err)
		}
		if m.Rejects != "" {
			m.Etcd = talos.Service{State: "Failed", Says: m.Rejects}
			return
		}
		for _, o := range c.Machines {
			if o == m || o.Member == 0 { // The other wiped machines get this data when they join.
				o.Database.Revision = revision
			}
		}
		stage := m.Stage
		if m.ReplaceEtcd(); c.isDetailed() {
			m.Stage, m.Etcd = stage, talos.Service{State: "Preparing"} // Unpacking the snapshot takes until the next Settle.
		}
	})
}

// PullImage succeeds unless PullFails is set, or the machine lacks its Mirror.
func (a API) PullImage(_ context.Context, image string, _ talos.ImageStore) error {
	return a.write("PullImage", func() error {
		if a.m.PullFails || (a.m.LacksTag != "" && strings.HasSuffix(image, ":"+a.m.LacksTag)) || !bytes.Contains(a.m.Active, a.m.Mirror) {
			return a.fail("pull an image", talos.Rejected, image+": not found")
		}
		return nil
	}, image)
}

// InstallTalos installs the version that the tag of the image names, in the place of the one that does not run.
func (a API) InstallTalos(ctx context.Context, image string) error {
	m := a.m
	if m.Installing != nil {
		select {
		case m.InstallBlocked <- struct{}{}:
		default:
		}
		select {
		case <-m.Installing:
		case <-ctx.Done():
			m.Orphan = image
			return a.fail("InstallTalos", talos.Ambiguous, "canceled")
		}
	}
	return a.write("InstallTalos", func() error {
		if m.Next != "" {
			m.cluster.Violatedf("%s had %s installed for its next boot, and %s takes the place of the version that runs", m.Name, m.Next, image)
		}
		return a.install(image)
	}, image)
}

func (a API) install(image string) error {
	if a.m.Rejects != "" {
		return a.fail("install a new Talos version", talos.Rejected, a.m.Rejects)
	}
	if !a.m.FailsEarly {
		a.m.Next, a.m.Image, a.m.isInstalled = image[strings.LastIndex(image, ":")+1:], image, true
	}
	if a.m.FailsEarly || a.m.FailsLate {
		return a.fail("install a new Talos version", talos.Partial, "the installer exited with code 1: no space left on device")
	}
	return nil
}

// InstallerRuns reports whether an installer goes on without its caller.
func (a API) InstallerRuns(context.Context) (bool, error) {
	a.m.cluster.Lock()
	defer a.m.cluster.Unlock()
	return a.m.Orphan != "", a.reach("InstallerRuns")
}

// UpgradeTalos installs another version and reboots.
func (a API) UpgradeTalos(_ context.Context, image string, mode talos.RebootMode) error {
	return a.write("UpgradeTalos", func() error {
		err := a.install(image)
		if err == nil {
			a.m.Stage, a.m.RebootMode = Rebooting, mode
		}
		return err
	}, image)
}
