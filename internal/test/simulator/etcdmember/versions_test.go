package etcdmember

import (
	"os"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// binaries are an etcd 3.6 and an etcd 3.7.
func binaries(t *testing.T) (older, newer string) {
	t.Helper()
	paths, err := tools.Ensure(t.Context(), os.Stderr, tools.Etcd, tools.Etcd37)
	if err != nil {
		t.Fatal(err)
	}
	return paths[tools.Etcd.Name], paths[tools.Etcd37.Name]
}

// reboot starts the machine again with another etcd.
func (n *node) reboot(binary string) {
	n.lab.t.Helper()
	n.Stop()
	n.binary = binary
	n.boot()
	n.Start()
}

// runs reports whether the member answers as an etcd of one minor version on data of another.
func (n *node) runs(version, storage string) bool {
	st, err := n.EtcdStatus(n.lab.within(patience), &emptypb.Empty{})
	if err != nil {
		return false
	}
	m := st.GetMessages()[0].GetMemberStatus()
	return strings.HasPrefix(m.GetProtocolVersion(), version+".") && m.GetStorageVersion() == storage+".0"
}

// Until the last member is upgraded the data stays that of 3.6, so that each may still go back by itself.
func TestMembersOfTwoVersions(t *testing.T) {
	t.Parallel()
	older, newer := binaries(t)
	l := newLab(t)
	a, b := l.bootstrapped("a"), l.joined("b")

	b.reboot(newer)
	b.awaitVoter()
	c := l.add("c")
	c.reboot(newer)
	c.awaitVoter()
	if _, err := a.client().Put(l.within(patience), "key", "value"); err != nil {
		t.Fatal(err)
	}
	c.mustRead("key", "value")
	for n, version := range map[*node]string{a: "3.6", b: "3.7", c: "3.7"} {
		// A new member begins with data of its own version, and follows the others within seconds.
		l.await(n.hostname+" runs etcd "+version+" on data of 3.6", func() bool { return n.runs(version, "3.6") })
	}

	b.reboot(older)
	b.awaitVoter()
	l.await("b has gone back", func() bool { return b.runs("3.6", "3.6") })
	c.dialOnlyOthers()
	if _, err := c.EtcdLeaveCluster(l.within(patience), &machine.EtcdLeaveClusterRequest{}); err != nil {
		t.Fatal(err)
	}
	if got := a.names(); got != "a b" {
		t.Errorf("members after one of 3.7 has left: %q", got)
	}
}

// Once all members are upgraded there is no way back but the one that etcd was asked for.
func TestNoRollbackAfterLastMemberUpgrade(t *testing.T) {
	t.Parallel()
	older, newer := binaries(t)
	l := newLab(t)
	nodes := []*node{l.bootstrapped("a"), l.joined("b"), l.joined("c")}
	a, c := nodes[0], nodes[2]
	if _, err := a.client().Put(l.within(patience), "key", "value"); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.reboot(newer)
		n.awaitVoter()
	}
	awaitStorage := func(version string) {
		t.Helper()
		for _, n := range nodes {
			l.await(n.hostname+" has data of "+version, func() bool { return n.runs("3.7", version) })
		}
	}
	awaitStorage("3.7")

	c.reboot(older)
	c.awaitState(StateWaiting)
	if got := c.Status().LastMessage; !strings.Contains(got, `task "etcd" failed: exit code `) {
		t.Errorf("an older etcd on newer data: message %q", got)
	}
	c.reboot(newer)
	c.awaitVoter()

	if _, err := a.EtcdDowngradeEnable(l.within(patience), &machine.EtcdDowngradeEnableRequest{Version: "3.6"}); err != nil {
		t.Fatal(err)
	}
	awaitStorage("3.6")
	for _, n := range nodes {
		n.reboot(older)
		n.awaitVoter()
		if !n.runs("3.6", "3.6") {
			t.Errorf("%s has not gone back", n.hostname)
		}
		n.mustRead("key", "value")
	}
}
