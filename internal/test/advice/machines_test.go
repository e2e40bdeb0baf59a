package advice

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

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// Stages as Talos names them.
const (
	booting     = "booting"
	maintenance = "maintenance"
	rebooting   = "rebooting"
	resetting   = "resetting"
	running     = "running"
)

// A box is one machine: what is in it, and what is wrong with it.
type box struct {
	name, address, uuid string
	stage               string
	active, disk        []byte // configurations; nil if it has none
	read                []byte // the one that identity was read from
	identity            machineconfig.Identity
	boots               int
	member              uint64 // whose data it has; zero if none

	off         string            // why it does not answer
	wrong       talos.Class       // of what it answers instead, if that is not off
	pods        []talos.StaticPod // that its kubelet is to run, and does not
	kubelet     talos.Kubelet
	mute        string        // what it does not tell
	etcd        talos.Service // of its etcd, where that is broken
	stays       string        // in this stage, whatever is begun
	platform    bool          // gives it its configuration back, whenever it was wiped
	immune      bool          // resets do not wipe it
	sees        []member      // a list of members that is out of date
	stale       []member      // the members of an old etcd cluster that it serves instead of the current one
	neverVotes  bool
	leavesFail  bool
	hostname    string // under which its kubelet runs, whatever is declared
	fingerprint string // of its certificate while it is blank
	runs        string // version of Talos, where it is not the one of the others
	next        string // version of Talos that it boots next, if that is another one
	earlier     string // version that it ran before
	storage     string // version of etcd that can read its database; empty is 3.6.0
	fallsBack   bool   // it does not boot another version, and runs the earlier one again
	noImage     bool   // its registry does not have the image
	refuses     string // what an installer says
	beginsNot   string // state of an etcd that was told to begin
	data        bool   // its etcd has some while it prepares
	corrupt     bool   // its etcd database file is unusable
	// after, if set, is called with each question that was answered and each order that was carried out, until it says that it is done.
	after func(op string) bool
	keeps bool // its configuration, in a reset
	deaf  bool // it answers OK to a reset, and does not begin one

	before  []byte    // what it had before it tried another configuration; nil if it tries none
	back    time.Time // when it has that again
	lasting bool      // what is wrong with it does not end then

	saved, tried bool // whether a configuration was saved, or tried, since the last boot
	volumes      []talos.Volume
}

// A member of etcd.
type member struct {
	id      uint64
	name    string
	host    string
	learner bool
}

// has reports whether a list has a member.
func has(list []member, id uint64) bool {
	return slices.ContainsFunc(list, func(m member) bool { return m.id == id })
}

// is what its configuration says that a machine is. It takes a millisecond to read one.
func (b *box) is() machineconfig.Identity {
	if !bytes.Equal(b.read, b.active) {
		b.read, b.identity = b.active, machineconfig.Identity{}
		if b.active != nil {
			b.identity, _ = machineconfig.Identify(b.active)
		}
	}
	return b.identity
}

func (b *box) controls() bool { return b.is().Role == "controlplane" }

// serves reports whether the etcd of a machine runs as a member.
func (w *world) serves(b *box) bool {
	return b.off == "" && b.stage == running && b.etcd.State == "" && has(w.members, b.member)
}

// quorum reports whether etcd has one, with the voters that there would be without some member.
func (w *world) quorum(without uint64) bool {
	voters, up := 0, 0
	for _, m := range w.members {
		if m.learner || m.id == without {
			continue
		}
		voters++
		if slices.ContainsFunc(w.boxes, func(b *box) bool { return b.member == m.id && w.serves(b) }) {
			up++
		}
	}
	return up > voters/2
}

// settle lets a quarter of a minute pass: what was begun takes its course.
func (w *world) settle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range w.boxes {
		if b.before != nil && !w.clock.Now().Before(b.back) {
			b.goBack()
		}
		if b.off != "" || (b.stays != "" && b.stage == b.stays) {
			continue
		}
		switch b.stage {
		case resetting:
			b.boots++
			b.stage = rebooting
			if b.keeps { // It loses the data of etcd and pods only.
				b.stage, b.keeps, b.member, b.etcd = booting, false, 0, talos.Service{State: b.beginsNot}
				continue
			}
			if b.platform {
				b.stage, b.member, b.etcd = booting, 0, talos.Service{}
			} else if !b.immune {
				b.stage, b.active, b.disk, b.member, b.etcd = maintenance, nil, nil, 0, talos.Service{}
			}
		case rebooting:
			b.boots++
			b.stage, b.active, b.before, b.etcd = booting, b.disk, nil, talos.Service{}
			b.saved, b.tried = false, false
			if b.next != "" && !b.fallsBack {
				b.earlier, b.runs = cmp.Or(b.runs, talosVersion), b.next
			}
			b.next = ""
		case booting, running:
			if b.etcd.State == "Preparing" {
				b.etcd = talos.Service{} // It has unpacked a snapshot.
			}
			w.join(b)
		}
	}
	if !slices.ContainsFunc(w.boxes, func(b *box) bool { return has(w.members, b.member) }) {
		w.members = nil // Nobody has its data any more.
	}
	w.elect()
}

// goBack ends what a machine tries: it has what it had before, and works as it did.
func (b *box) goBack() {
	b.active, b.before = b.before, nil
	if !b.lasting {
		b.off, b.stays, b.stage = "", "", running
	}
}

// join has a machine that has its configuration become a member of its cluster, as far as it can.
func (w *world) join(b *box) {
	if b.controls() && b.etcd.State == "" && b.stale == nil {
		i := slices.IndexFunc(w.members, func(m member) bool { return m.id == b.member })
		switch {
		case i >= 0 && w.members[i].learner && !b.neverVotes:
			w.members[i].learner = false
		case i < 0 && b.member != 0:
			b.stage, b.etcd = running, talos.Service{State: "Failed", Says: "the member has been permanently removed from the cluster"}
			return
		case i < 0 && (!w.quorum(0) || slices.ContainsFunc(w.members, func(m member) bool { return m.learner })):
			return // It prepares: etcd is not begun, or takes nobody now.
		case i < 0:
			w.lastID++
			b.member = w.lastID
			w.members = append(w.members, member{id: b.member, name: b.is().Hostname, host: b.address, learner: true})
		}
	}
	b.stage = running
	hostname := cmp.Or(b.hostname, b.is().Hostname)
	if _, err := w.kube.Tracker().Get(nodes, "", hostname); err != nil && w.quorum(0) && b.active != nil {
		w.addNode(hostname, b.uuid)
	}
}

func (w *world) addNode(name, uuid string) {
	_ = w.kube.Tracker().Add(&corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{SystemUUID: uuid, KubeletVersion: kubernetesVersion},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		},
	})
}

// elect a leader among those that serve, if the one that there was does not.
func (w *world) elect() {
	leads := func(b *box) bool {
		i := slices.IndexFunc(w.members, func(m member) bool { return m.id == b.member })
		return i >= 0 && !w.members[i].learner && w.serves(b)
	}
	if slices.ContainsFunc(w.boxes, func(b *box) bool { return b.member == w.leader && leads(b) }) {
		return
	}
	w.leader = 0
	if i := slices.IndexFunc(w.boxes, leads); i >= 0 {
		w.leader = w.boxes[i].member
	}
}

// removeMember is what etcd does when it is told to.
func (w *world) removeMember(id uint64) error {
	if !w.quorum(0) {
		return errors.New("etcdserver: request timed out")
	}
	if !has(w.members, id) {
		return errors.New("etcdserver: member not found")
	}
	if len(w.members) > 1 && !w.quorum(id) {
		return errors.New("etcdserver: unhealthy cluster")
	}
	w.members = slices.DeleteFunc(w.members, func(m member) bool { return m.id == id })
	w.alarms = slices.DeleteFunc(w.alarms, func(a talos.Alarm) bool { return a.Member == id })
	w.elect()
	return nil
}

// A client is one way to call a machine.
type talosAPI struct {
	*box
	kit.Answers

	w     *world
	blank bool
	pin   string // of the certificate of a blank machine
}

func (w *world) talosAPI(at string) talosAPI { return w.open(at, false, "") }

func (w *world) maintenance(at, fingerprint string) talosAPI { return w.open(at, true, fingerprint) }

func (w *world) open(at string, blank bool, pin string) talosAPI {
	d := talosAPI{box: &box{address: at, off: "connection refused"}, w: w, blank: blank, pin: pin}
	if i := slices.IndexFunc(w.boxes, func(b *box) bool { return address.Normal(b.address) == address.Normal(at) }); i >= 0 {
		d.box = w.boxes[i]
	}
	d.Ask = d.state
	return d
}

func (d talosAPI) fails(op string, c talos.Class, text string) error {
	return &talos.Error{Op: op, Address: d.address, Class: c, Err: errors.New(text)}
}

// ask is every call: it reaches the machine, or not.
func ask[T any](d talosAPI, op string, answer func() (T, error)) (T, error) {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	var none T
	switch {
	case d.off != "":
		return none, d.fails(op, talos.Unreachable, d.off)
	case (d.stage == rebooting && d.stays == "") || (d.stage == resetting && d.stays == ""):
		return none, d.fails(op, talos.Unreachable, "connection refused")
	case d.wrong != 0:
		return none, d.fails(op, d.wrong, "authentication handshake failed")
	case d.blank && d.active != nil:
		return none, d.fails(op, talos.CertificateRequired, "certificate required")
	case d.blank && d.pin != "" && d.pin != d.fingerprint:
		return none, d.fails(op, talos.FingerprintMismatch, "the maintenance certificate is not the pinned one")
	case !d.blank && d.is().ClusterID != d.w.bundle.ClusterID():
		return none, d.fails(op, talos.WrongCluster, "signed by unknown authority")
	case d.mute == op:
		return none, d.fails(op, talos.Denied, "not authorized")
	}
	answered, err := answer()
	if d.after != nil && d.after(op) {
		d.after = nil
	}
	return answered, err
}

func (d talosAPI) tell(op string, effect func() error) error {
	_, err := ask(d, op, func() (struct{}, error) {
		err := effect()
		if err != nil && talos.ClassOf(err) == 0 {
			err = d.fails(op, talos.Other, err.Error())
		}
		if err != nil {
			return struct{}{}, err
		}
		return struct{}{}, nil
	})
	return err
}

// state is what the machine answers to a question.
func (d talosAPI) state(question string) (kit.State, error) {
	return ask(d, question, func() (kit.State, error) {
		serves := d.w.serves(d.box) || d.stale != nil
		if !serves && (question == "EtcdStatus" || question == "EtcdMembers") {
			return kit.State{}, d.fails(question, talos.Other, "etcd does not run")
		}
		s := kit.State{
			UUID: d.uuid, BootID: fmt.Sprintf("boot-%d-of-%s", d.boots, d.uuid), Nodename: cmp.Or(d.hostname, d.is().Hostname),
			Version: cmp.Or(d.runs, talosVersion), Config: kit.Config(d.active, d.disk, d.saved, d.tried), Volumes: d.volumes,
			Status:  talos.Status{Stage: d.stage, Ready: d.stage == running && (!d.controls() || serves)},
			Service: d.service(), Data: d.data, Alarms: slices.Clone(d.w.alarms), Pods: d.pods, Kubelet: d.kubelet, Manifests: d.w.manifests,
		}
		if d.etcd.State == "Failed" {
			s.Data = d.member != 0
		}
		if d.controls() && d.pods == nil {
			s.Pods = []talos.StaticPod{kit.APIServer()}
		}
		if !s.Status.Ready {
			s.Status.Unmet = []string{"services: etcd is not healthy"}
		}
		if serves {
			s.Etcd, s.Members = d.etcdState()
		}
		return s, nil
	})
}

// etcdState returns the status and the member list of an etcd member that serves.
func (d talosAPI) etcdState() (talos.EtcdStatus, []talos.Member) {
	list, leader := d.w.members, d.w.leader
	if d.stale != nil {
		list, leader = d.stale, d.stale[len(d.stale)-1].id
	}
	i := slices.IndexFunc(list, func(m member) bool { return m.id == d.member })
	status := talos.EtcdStatus{Member: d.member, Leader: leader, Term: 7, Storage: cmp.Or(d.storage, "3.6.0"), Learner: list[i].learner}
	if !d.w.quorum(0) {
		status.Leader, status.Errors = 0, []string{"etcdserver: no leader"}
	}
	if d.sees != nil {
		list = d.sees
	}
	var members []talos.Member
	for _, m := range list {
		members = append(members, talos.Member{ID: m.id, Name: m.name, Learner: m.learner, PeerHosts: []string{m.host}})
	}
	return status, members
}

// service is its etcd as Talos sees it.
func (d talosAPI) service() talos.Service {
	switch {
	case d.etcd.State != "":
		return d.etcd
	case d.member == 0:
		return talos.Service{State: "Preparing"}
	case !has(d.w.members, d.member) && d.stale == nil:
		return talos.Service{State: "Finished"}
	}
	return talos.Service{State: "Running"}
}

func (d talosAPI) TryConfig(_ context.Context, data []byte, revertAfter time.Duration) error {
	return d.tell("TryConfig", func() error {
		d.before, d.back = d.active, d.w.clock.Now().Add(revertAfter)
		d.active, d.hostname, d.tried = data, "", true
		return nil
	})
}

func (d talosAPI) ApplyConfig(_ context.Context, data []byte, mode talos.Mode) (talos.ApplyResult, error) {
	return talos.ApplyResult{}, d.tell("ApplyConfig", func() error {
		if d.before != nil && bytes.Equal(data, d.before) {
			d.goBack()
		}
		d.disk, d.hostname, d.before, d.saved = data, "", nil, true
		if mode == talos.Staged {
			return nil
		}
		if d.active == nil {
			d.stage = booting
		}
		d.active = data
		return nil
	})
}

func (d talosAPI) Bootstrap(context.Context) error {
	return d.tell("Bootstrap", func() error {
		if len(d.w.members) > 0 {
			d.w.t.Errorf("Bootstrap was sent although there is an etcd")
		}
		if d.beginsNot != "" {
			d.etcd, d.beginsNot = talos.Service{State: d.beginsNot, Says: "no space left on device"}, ""
			return nil
		}
		d.w.lastID++
		d.member, d.w.leader = d.w.lastID, d.w.lastID
		d.w.members = []member{{id: d.member, name: d.is().Hostname, host: d.address}}
		d.stage = running
		return nil
	})
}

func (d talosAPI) ForfeitLeadership(context.Context) error {
	return d.tell("ForfeitLeadership", func() error {
		for _, b := range d.w.boxes {
			if b != d.box && d.w.serves(b) {
				d.w.leader = b.member
			}
		}
		return nil
	})
}

func (d talosAPI) LeaveEtcd(context.Context) error {
	return d.tell("LeaveEtcd", func() error {
		if d.leavesFail {
			return errors.New("etcdserver: request timed out")
		}
		return d.w.removeMember(d.member)
	})
}

func (d talosAPI) RemoveMember(_ context.Context, id uint64) error {
	return d.tell("RemoveMember", func() error { return d.w.removeMember(id) })
}

func (d talosAPI) Reset(_ context.Context, o talos.ResetOptions) error {
	return d.tell("Reset", func() error {
		if slices.Equal(o.Wipe, []string{"EPHEMERAL"}) {
			d.stage, d.keeps = resetting, true
			return nil
		}
		if !slices.Contains(o.Wipe, "STATE") || (has(d.w.members, d.member) && len(d.w.members) > 1 && !d.w.teardown) {
			d.w.t.Errorf("%s was reset with %s, as a member of etcd: %v", d.name, strings.Join(o.Wipe, ", "), has(d.w.members, d.member))
		}
		if !d.deaf {
			d.stage = resetting
		}
		return nil
	})
}

func (d talosAPI) Reboot(context.Context) error {
	return d.tell("Reboot", func() error { d.stage = rebooting; return nil })
}

func (d talosAPI) Rollback(context.Context) error {
	return d.tell("Rollback", func() error {
		// Talos switches the default boot entry. After an installation, the other entry is the running version.
		if d.stage = rebooting; d.next != "" {
			d.earlier, d.next = d.next, ""
		} else {
			d.next = d.earlier
		}
		return nil
	})
}

func (d talosAPI) Defragment(context.Context) error {
	return d.tell("Defragment", func() error { return nil })
}

func (d talosAPI) Snapshot(_ context.Context, to io.Writer) error {
	return d.tell("Snapshot", func() error {
		if !d.w.serves(d.box) {
			return errors.New("etcd does not run")
		}
		return send(to, d.database().Snapshot)
	})
}

func (d talosAPI) EtcdDatabase(_ context.Context, to io.Writer) error {
	return d.tell("EtcdDatabase", func() error {
		if d.member == 0 {
			return errors.New("no such file or directory")
		}
		if d.corrupt {
			_, err := io.WriteString(to, "not a database")
			return err
		}
		return send(to, d.database().File)
	})
}

func (d talosAPI) database() kit.EtcdDatabase {
	members := map[uint64]string{d.member: d.is().Hostname}
	for _, m := range d.w.members {
		members[m.id] = m.name
	}
	return kit.EtcdDatabase{Content: d.name, Members: members}
}

func send(to io.Writer, encode func() ([]byte, error)) error {
	data, err := encode()
	if err == nil {
		_, err = to.Write(data)
	}
	return err
}

func (d talosAPI) SendSnapshot(_ context.Context, read func(to io.Writer) error) error {
	return d.tell("SendSnapshot", func() error { return read(io.Discard) })
}

func (d talosAPI) Recover(context.Context) error {
	return d.tell("Recover", func() error {
		if d.refuses != "" {
			d.etcd = talos.Service{State: "Failed", Says: d.refuses}
			return nil
		}
		d.w.lastID++
		d.member, d.etcd = d.w.lastID, talos.Service{State: "Preparing"}
		d.w.members = []member{{id: d.member, name: d.is().Hostname, host: d.address}}
		return nil
	})
}

func (d talosAPI) Shutdown(context.Context) error {
	return d.tell("Shutdown", func() error { d.off = "no route to host"; return nil })
}

func (d talosAPI) PullImage(_ context.Context, image string, _ talos.ImageStore) error {
	return d.tell("PullImage", func() error {
		if d.noImage {
			return &talos.Error{Op: "pull an image", Address: d.address, Class: talos.Rejected, Err: fmt.Errorf("%s: not found", image)}
		}
		return nil
	})
}

func (d talosAPI) InstallTalos(_ context.Context, image string) error {
	return d.tell("InstallTalos", func() error {
		if d.refuses != "" {
			return &talos.Error{Op: "install another version of Talos", Address: d.address, Class: talos.Rejected, Err: errors.New(d.refuses)}
		}
		d.next = image[strings.LastIndex(image, ":")+1:]
		return nil
	})
}

func (d talosAPI) InstallerRuns(context.Context) (bool, error) { return false, nil }

func (d talosAPI) UpgradeTalos(ctx context.Context, image string) error {
	if err := d.InstallTalos(ctx, image); err != nil {
		return err
	}
	return d.Reboot(ctx)
}
