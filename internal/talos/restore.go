package talos

import (
	"context"
	"errors"
	"io"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// snapshotChunk is how much of a snapshot goes into one message.
const snapshotChunk = 256 << 10

// SendSnapshot gives the machine a snapshot of etcd to recover from. It disturbs nothing by itself, whatever etcd does. But a machine that
// reads an earlier one just now would be left with half of it: it must not have been told to recover yet.
func (c *Client) SendSnapshot(ctx context.Context, read func(to io.Writer) error) error {
	a := attempt{timeout: max(snapshotTimeout, c.request), write: true}
	return c.call(ctx, "send a snapshot of etcd", a, func(ctx context.Context, n *conn) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel() // What was not finished is deleted there.
		stream, err := n.machine.EtcdRecover(ctx)
		if err != nil {
			return err
		}
		to := &chunks{send: func(p []byte) error { return stream.Send(&common.Data{Bytes: p}) }}
		if err := read(to); err != nil && !errors.Is(err, io.EOF) {
			return &Error{Class: Canceled, Err: err}
		}
		_, err = stream.CloseAndRecv()
		return err
	})
}

// chunks sends what is written in messages that are small enough.
type chunks struct{ send func([]byte) error }

func (c *chunks) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		next := p[:min(len(p), snapshotChunk)]
		if err := c.send(next); err != nil {
			return n, err // io.EOF: the answer says why.
		}
		n, p = n+len(next), p[len(next):]
	}
	return n, nil
}

// Recover begins a new cluster of etcd on the machine from the snapshot that it was sent. It answers before etcd is up, and also if the
// snapshot is of no use.
func (c *Client) Recover(ctx context.Context) error {
	return c.slowWrite(ctx, "recover etcd", bootstrapTimeout, func(ctx context.Context, n *conn) error {
		_, err := n.machine.Bootstrap(ctx, &machineapi.BootstrapRequest{RecoverEtcd: true})
		return err
	})
}
