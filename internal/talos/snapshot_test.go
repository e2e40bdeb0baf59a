package talos

import (
	"errors"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/grpc"
)

// EtcdSnapshot streams the same as Read, and what begins with an exclamation mark as the error of a frame: machines before 1.14 tell theirs so.
func (m *machine) EtcdSnapshot(_ *machineapi.EtcdSnapshotRequest, s grpc.ServerStreamingServer[common.Data]) error {
	for _, f := range m.read {
		d := &common.Data{Bytes: []byte(f)}
		if why, fails := strings.CutPrefix(f, "!"); fails {
			d = &common.Data{Metadata: &common.Metadata{Error: why}} //nolint:staticcheck // See above.
		}
		if err := s.Send(d); err != nil {
			return err
		}
	}
	return nil
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestSnapshot(t *testing.T) {
	m, c := running(t)
	m.read = []string{"all ", "of it"}
	var got strings.Builder
	if err := c.Snapshot(t.Context(), &got); err != nil || got.String() != "all of it" {
		t.Errorf("got %q, %v", got.String(), err)
	}
	if err := c.Snapshot(t.Context(), full{}); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("with a full disk: %v", err)
	}
	m.read = []string{"half", "!etcdserver: mvcc: database is closed"}
	if err := c.Snapshot(t.Context(), &got); ClassOf(err) != Other || !strings.Contains(err.Error(), "database is closed") {
		t.Errorf("the machine cannot: %v", err)
	}
}

func TestEtcdDatabase(t *testing.T) {
	m, c := running(t)
	m.read = []string{"all ", "pages"}
	var got strings.Builder
	if err := c.EtcdDatabase(t.Context(), &got); err != nil || got.String() != "all pages" {
		t.Errorf("got %q, %v", got.String(), err)
	}
}
