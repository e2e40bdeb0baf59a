package fakecluster

import (
	"context"
	"io"
	"maps"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// A Database is the etcd data on a machine.
type Database struct {
	// Revision is also reported as the raft index. As in etcd, a database has at least revision 1.
	Revision uint64
	// WrittenAt is when the data was last written, or zero if the data does not show that.
	WrittenAt time.Time
	// Foreign is true if the data belongs to another etcd cluster.
	Foreign bool
	// OnRead, if set, replaces the result of reading the database file.
	OnRead func(file []byte) ([]byte, error)
	// Failed is true if the etcd service has failed.
	Failed bool
	// Leftover is true if the data directory is not empty while etcd prepares.
	Leftover bool
	// Version is the storage version. The default is 3.6.0.
	Version string

	// unpublished is true from a restart until the member has had a quorum. etcd serves no client until then.
	unpublished bool
}

// respondsToClients reports whether the etcd member of the machine accepts requests.
func (m *Machine) respondsToClients() bool {
	m.Database.unpublished = m.Database.unpublished && !m.cluster.HasQuorum()
	return !m.Database.unpublished && !m.Database.Failed
}

func (m *Machine) database() kit.EtcdDatabase {
	members := maps.Clone(m.cluster.Members)
	if members[m.Member] = m.Name; m.Database.Foreign {
		members = map[uint64]string{0xf1: "other-1"}
	}
	return kit.EtcdDatabase{
		Content: "the database of " + m.Name, Revision: max(m.Database.Revision, 1), WrittenAt: m.Database.WrittenAt, Members: members,
	}
}

// Snapshot streams the database with its checksum, if the etcd member accepts requests.
func (a API) Snapshot(_ context.Context, to io.Writer) error {
	m := a.m
	return a.call("Snapshot", func() error {
		if m.cluster.isDetailed() && !m.servesEtcd() {
			return a.fail("Snapshot", talos.Other, "etcd does not run")
		}
		if m.Member == 0 || !m.respondsToClients() {
			return a.fail("Snapshot", talos.Unreachable, "connection refused")
		}
		data, err := m.database().Snapshot()
		if err != nil {
			return err
		}
		if m.CutsOff {
			data = data[:100]
		}
		_, err = to.Write(data)
		return err
	})
}

// EtcdDatabase streams the database file in any state of the etcd member.
func (a API) EtcdDatabase(_ context.Context, to io.Writer) error {
	m := a.m
	return a.call("EtcdDatabase", func() error {
		if m.Member == 0 {
			return a.fail("EtcdDatabase", talos.NotFound, "no such file or directory")
		}
		data, err := m.database().File()
		if err == nil && m.Database.OnRead != nil {
			data, err = m.Database.OnRead(data)
		}
		if err == nil {
			_, err = to.Write(data)
		}
		return err
	})
}

// listRevision returns the highest revision of any machine as the resource version of a list.
func (c *Cluster) listRevision(clienttesting.Action) (bool, runtime.Object, error) {
	c.Lock()
	defer c.Unlock()
	revision := uint64(1)
	for _, m := range c.Machines {
		revision = max(revision, m.Database.Revision)
	}
	l := &corev1.NamespaceList{}
	l.ResourceVersion = strconv.FormatUint(revision, 10)
	return true, l, nil
}
