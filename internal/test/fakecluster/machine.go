package fakecluster

import (
	"bytes"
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

// A Machine is one machine: what is in it, and what is wrong with it.
type Machine struct {
	cluster *Cluster

	Name, Address, UUID string
	Nodename            string // under which its kubelet runs
	ControlPlane        bool
	Boots               int
	Stage               string        // as Talos names it
	Active, Persistent  []byte        // configurations; nil if it is blank
	Talos, Next         string        // versions: the one that runs, and the one that the next boot runs; empty if that is the same
	Earlier             string        // the version that ran before
	FallsBack           bool          // does not boot another version, and runs the earlier one again
	Schematic, Platform string        // of the image that runs
	Image               string        // what was last installed
	Installing          chan struct{} // if set, an installation takes until it is closed
	Orphan              string        // the image of an installer that goes on without its caller
	Member              uint64        // whose data it has; zero if none
	Unreachable         bool
	Unready             bool          // by Talos's own word
	Foreign             bool          // configured with another PKI
	Secretive           bool          // does not show its configuration
	Bootless            bool          // does not tell its boot ID
	Imageless           bool          // does not tell what image it runs
	Leaving             chan struct{} // if set, a leave from etcd takes until it is closed
	Questions           int           // that were answered
	Unused              int64         // of its database, in bytes, beside 1000 that it uses
	CutsOff             bool          // snapshots of its database
	RebootsAfter        int           // if set, it reboots, at once, after so many questions
	LeavesLate          bool          // a leave that nobody waits for any more happens all the same
	Leaves              int           // how many were begun
	Snapshot            string        // of etcd that it was sent
	Database            Database      // of its etcd member
	before              *Machine      // as it was before what it tries; nil if it tries nothing
	saved, tried        bool          // whether a configuration was saved, or tried, since the last boot
	// Volumes is the encryption state of its system volumes.
	Volumes []talos.Volume
	// Fault, if set, decides what a write answers, before or after it takes effect.
	Fault func(op string) (takesEffect bool, err error)
}

// BeginEtcd makes a machine a member of etcd, whether or not there is one.
func (m *Machine) BeginEtcd() {
	c := m.cluster
	m.Stage, m.Member = "running", uint64(0xa1+slices.Index(c.Machines, m))
	c.Members[m.Member] = m.Name
	if c.Leader == 0 {
		c.Leader = m.Member
	}
}

// LoseDisk leaves a machine blank: its member of etcd stays listed, and its Node stays.
func (m *Machine) LoseDisk() {
	c := m.cluster
	c.Lock()
	defer c.Unlock()
	m.Active, m.Persistent, m.Stage, m.Boots = nil, nil, "maintenance", m.Boots+1
	was := m.Member
	m.Member += 0x100 // What it will be if it joins again.
	if c.Leader == was {
		c.Leader = 0
		for id, name := range c.Members {
			if c.Machine(name).up() {
				c.Leader = max(c.Leader, id)
			}
		}
	}
}

// GoBack ends what the machine tries, as Talos does after a while. It has what it had before, and works as it did then.
func (m *Machine) GoBack() {
	m.cluster.Lock()
	defer m.cluster.Unlock()
	m.goBack()
}

func (m *Machine) goBack() {
	if m.before != nil {
		m.Active, m.Unready, m.Unreachable, m.before = m.before.Active, m.before.Unready, m.before.Unreachable, nil
	}
}

// joins has a machine that boots run. A control plane without data joins etcd as Talos does: whatever member has its name is thrown
// out first. One that never had any waits until there is an etcd to join.
func (m *Machine) joins() {
	c := m.cluster
	if m.ControlPlane && m.Member == 0 {
		if c.serves() {
			m.BeginEtcd()
		}
		return
	}
	m.Stage = "running"
	if _, is := c.Members[m.Member]; !m.ControlPlane || is || !c.serves() {
		return
	}
	for id, name := range c.Members {
		if name == m.Name {
			delete(c.Members, id)
			c.Violatedf("%s has thrown member %x out of etcd past every guard", m.Name, id)
		}
	}
	c.Members[m.Member] = m.Name
}

func (m *Machine) up() bool { return !m.Unreachable && m.Stage == "running" && !m.Database.Failed }

// An API is one way to call a machine. It is whatever the product wants of a client.
type API struct {
	kit.Answers

	m     *Machine
	blank bool
}

func (a API) fail(op string, c talos.Class, text string) error {
	return &talos.Error{Op: op, Address: a.m.Address, Class: c, Err: errors.New(text)}
}

// reach is what happens to every call before it gets to the machine.
func (a API) reach(op string) error {
	switch m := a.m; {
	case m.cluster.Dead():
		return ErrKilled
	case m.Unreachable || m.Stage == "resetting" || m.Stage == "rebooting" || m.Stage == "wiping":
		return a.fail(op, talos.Unreachable, "connection refused")
	case a.blank && m.Active != nil:
		return a.fail(op, talos.CertificateRequired, "certificate required")
	case !a.blank && (m.Active == nil || m.Foreign):
		return a.fail(op, talos.WrongCluster, "signed by unknown authority")
	}
	return nil
}

// tell is a write.
func (a API) tell(op string, effect func()) error {
	a.m.cluster.Lock()
	defer a.m.cluster.Unlock()
	if err := a.reach(op); err != nil {
		return err
	}
	takes, err := true, error(nil)
	if a.m.Fault != nil {
		takes, err = a.m.Fault(op)
	}
	if takes {
		effect()
	}
	a.m.cluster.Wrote(fmt.Sprintf("%s: %s", a.m.Name, op))
	return err
}

// denies reports whether the machine rejects a request as unauthorized.
func (m *Machine) denies(request string) bool {
	return (m.Bootless && request == "BootID") || (m.Secretive && request == "Config") || (m.Imageless && request == "Image")
}

// state is what the machine answers to a question.
func (a API) state(question string) (kit.State, error) {
	m, c := a.m, a.m.cluster
	c.Lock()
	defer c.Unlock()
	if err := a.reach(question); err != nil {
		return kit.State{}, err
	}
	defer func() {
		if m.Questions++; m.Questions == m.RebootsAfter {
			m.loadConfig()
		}
	}()
	_, member := c.Members[m.Member]
	switch {
	case m.denies(question):
		return kit.State{}, a.fail(question, talos.Denied, "not authorized")
	case (!member || !m.respondsToClients()) && (question == "EtcdStatus" || question == "EtcdMembers"):
		return kit.State{}, a.fail(question, talos.Other, "etcd does not run")
	}
	s := kit.State{
		UUID: m.UUID, BootID: fmt.Sprintf("boot-%d-of-%s", m.Boots, m.Name), Nodename: m.Nodename, Version: m.Talos,
		Image:  talos.Image{Schematic: m.Schematic, Platform: m.Platform},
		Status: m.status(), Config: kit.Config(m.Active, m.Persistent, m.saved, m.tried),
		Service: talos.Service{State: "Finished"}, Volumes: m.Volumes,
	}
	if m.Member == 0 {
		s.Service.State = "Preparing"
	}
	if m.Database.Failed {
		s.Service.State, s.Data, member = "Failed", m.Member != 0, false
	}
	if m.ControlPlane {
		s.Pods = []talos.StaticPod{kit.APIServer()}
	}
	if !member {
		return s, nil
	}
	s.Service.State, s.Etcd = "Running", talos.EtcdStatus{
		Member:    m.Member,
		Leader:    c.Leader,
		Term:      7,
		RaftIndex: m.Database.Revision,
		Storage:   "3.6.0",
		Size:      1000 + m.Unused,
		InUse:     1000,
	}
	if !c.serves() {
		s.Etcd.Leader, s.Etcd.Errors = 0, []string{"etcdserver: no leader"}
	}
	for id, name := range c.Members {
		s.Members = append(s.Members, talos.Member{ID: id, Name: name, PeerHosts: []string{c.Machine(name).Address}})
	}
	slices.SortFunc(s.Members, func(a, b talos.Member) int { return strings.Compare(a.Name, b.Name) })
	return s, nil
}

// ApplyConfig gives the machine a configuration.
func (a API) ApplyConfig(_ context.Context, data []byte, mode talos.Mode) (talos.ApplyResult, error) {
	m := a.m
	return talos.ApplyResult{}, a.tell(fmt.Sprintf("ApplyConfig(%d)", mode), func() {
		if m.before != nil && bytes.Equal(data, m.before.Active) {
			m.goBack()
		}
		m.before, m.saved = nil, true
		if mode == talos.Staged {
			m.Persistent = data
			return
		}
		if m.Active == nil {
			m.Stage = "booting"
		}
		m.Active, m.Persistent = data, data
		if m.cluster.OnConfig != nil && mode == talos.NoReboot {
			m.cluster.OnConfig(m)
		}
	})
}

// TryConfig gives the machine a configuration until it goes back.
func (a API) TryConfig(_ context.Context, data []byte, _ time.Duration) error {
	m := a.m
	return a.tell("TryConfig", func() {
		was := *m
		m.before, m.Active, m.tried = &was, data, true
		if m.cluster.OnConfig != nil {
			m.cluster.OnConfig(m)
		}
	})
}

// Bootstrap begins an etcd, unless the machine has data of one.
func (a API) Bootstrap(context.Context) error {
	begun := false
	err := a.tell("Bootstrap", func() {
		if begun = a.m.Member != 0; !begun {
			a.m.BeginEtcd()
		}
	})
	if begun {
		return a.fail("Bootstrap", talos.AlreadyExists, "etcd data directory is not empty")
	}
	return err
}

// ForfeitLeadership makes another member the leader.
func (a API) ForfeitLeadership(context.Context) error {
	return a.tell("ForfeitLeadership", func() {
		for id := range a.m.cluster.Members {
			if id != a.m.Member {
				a.m.cluster.Leader = id
			}
		}
	})
}

// LeaveEtcd removes the machine's own member.
func (a API) LeaveEtcd(ctx context.Context) error {
	m, c := a.m, a.m.cluster
	c.Lock()
	m.Leaves++
	c.Unlock()
	if m.Leaving != nil {
		select {
		case <-m.Leaving:
		case <-ctx.Done():
			if m.LeavesLate {
				c.Lock()
				defer c.Unlock()
				c.RemoveMember(m.Member)
			}
			return a.fail("LeaveEtcd", talos.Ambiguous, "canceled")
		}
	}
	return a.tell("LeaveEtcd", func() { c.RemoveMember(m.Member) })
}

// RemoveMember removes that of another machine.
func (a API) RemoveMember(_ context.Context, id uint64) error {
	return a.tell(fmt.Sprintf("RemoveMember(%x)", id), func() { a.m.cluster.RemoveMember(id) })
}

// Reset wipes the machine.
func (a API) Reset(_ context.Context, o talos.ResetOptions) error {
	m, c := a.m, a.m.cluster
	return a.tell("Reset", func() {
		if slices.Equal(o.Wipe, []string{"EPHEMERAL"}) {
			m.Stage = "wiping"
			return
		}
		if _, listed := c.Members[m.Member]; listed && m.ControlPlane && c.serves() && len(c.Members) > 1 {
			c.Violatedf("I2: %s was reset while etcd lists its member", m.Name)
		}
		if !slices.Contains(o.Wipe, "STATE") || !slices.Contains(o.Wipe, "EPHEMERAL") {
			c.Violatedf("%s was reset without wiping both STATE and EPHEMERAL: %q", m.Name, o.Wipe)
		}
		m.Stage = "resetting"
	})
}

// Reboot the machine.
func (a API) Reboot(context.Context) error {
	return a.tell("Reboot", func() { a.m.Stage = "rebooting" })
}

// Shutdown turns the machine off.
func (a API) Shutdown(context.Context) error {
	return a.tell("Shutdown", func() { a.m.Unreachable = true })
}

// Rollback switches the default boot entry and reboots. After an installation, the other entry is the running version.
func (a API) Rollback(context.Context) error {
	return a.tell("Rollback", func() {
		if a.m.Stage = "rebooting"; a.m.Next != "" {
			a.m.Earlier, a.m.Next = a.m.Next, ""
		} else {
			a.m.Next = a.m.Earlier
		}
	})
}

// Defragment gives back what the machine's member of etcd does not use.
func (a API) Defragment(context.Context) error {
	return a.tell("Defragment", func() { a.m.Unused = 0 })
}

// SendSnapshot keeps what is sent.
func (a API) SendSnapshot(_ context.Context, read func(to io.Writer) error) error {
	var data bytes.Buffer
	if err := read(&data); err != nil {
		return err
	}
	return a.tell("SendSnapshot", func() { a.m.Snapshot = data.String() })
}

// Recover begins another etcd with it.
func (a API) Recover(context.Context) error {
	return a.tell("Recover", func() {
		m, c := a.m, a.m.cluster
		for _, o := range c.Machines {
			if o.ControlPlane && o.Member != 0 && !o.Unreachable {
				c.Violatedf("etcd begins on %s, and %s has data of another one", m.Name, o.Name)
			}
		}
		if m.Snapshot == "" {
			c.Violatedf("%s begins etcd without a snapshot", m.Name)
		}
		clear(c.Members)
		c.Leader = 0
		m.BeginEtcd()
	})
}

// PullImage has every image at hand.
func (a API) PullImage(context.Context, string, talos.ImageStore) error {
	return a.tell("PullImage", func() {})
}

// InstallTalos installs the version that the tag of the image names, in the place of the one that does not run.
func (a API) InstallTalos(ctx context.Context, image string) error {
	m := a.m
	if m.Installing != nil {
		select {
		case <-m.Installing:
		case <-ctx.Done():
			m.Orphan = image
			return a.fail("InstallTalos", talos.Ambiguous, "canceled")
		}
	}
	return a.tell("InstallTalos", func() {
		if m.Next != "" {
			m.cluster.Violatedf("%s had %s installed for its next boot, and %s takes the place of the version that runs", m.Name, m.Next, image)
		}
		m.Next, m.Image = versionOf(image), image
	})
}

// InstallerRuns reports whether an installer goes on without its caller.
func (a API) InstallerRuns(context.Context) (bool, error) {
	a.m.cluster.Lock()
	defer a.m.cluster.Unlock()
	return a.m.Orphan != "", a.reach("InstallerRuns")
}

// UpgradeTalos installs another version and reboots.
func (a API) UpgradeTalos(_ context.Context, image string) error {
	return a.tell("UpgradeTalos", func() { a.m.Next, a.m.Stage = versionOf(image), "rebooting" })
}

func versionOf(image string) string { return image[strings.LastIndex(image, ":")+1:] }

// boots runs the version that is next.
func (m *Machine) boots() {
	if m.Next != "" && !m.FallsBack {
		m.Talos, m.Earlier = m.Next, m.Talos
	}
	m.Next, m.Stage = "", "running"
	m.loadConfig()
	m.Database.unpublished = !m.cluster.serves()
}

// loadConfig starts a new boot with the configuration on disk.
func (m *Machine) loadConfig() {
	m.Active, m.Boots = m.Persistent, m.Boots+1
	m.before, m.saved, m.tried = nil, false, false
}

// PowerCycle cuts the power of the machine and boots it from its disk.
func (m *Machine) PowerCycle() {
	m.cluster.Lock()
	defer m.cluster.Unlock()
	m.boots()
}
