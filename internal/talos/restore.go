package talos

import (
	"context"
	"errors"
	"io"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// snapshotChunk is the maximum number of snapshot bytes in one message.
const snapshotChunk = 256 << 10

// SendSnapshot uploads an etcd snapshot for a later Recover call. The upload is not disruptive in any etcd state. It must not be called
// after Recover, because it would overwrite the snapshot while the machine is reading it.
func (c *Client) SendSnapshot(ctx context.Context, read func(to io.Writer) error) error {
	a := attempt{timeout: max(snapshotTimeout, c.request), write: true}
	return c.call(ctx, "upload an etcd snapshot", a, func(ctx context.Context, n *conn) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel() // The machine deletes an incomplete upload.
		stream, err := n.machine.EtcdRecover(ctx)
		if err != nil {
			return err
		}
		to := &chunkWriter{send: func(p []byte) error { return stream.Send(&common.Data{Bytes: p}) }}
		if err := read(to); err != nil && !errors.Is(err, io.EOF) {
			return &Error{Class: Canceled, Err: err}
		}
		_, err = stream.CloseAndRecv()
		return err
	})
}

// chunkWriter splits written data into messages of at most snapshotChunk bytes.
type chunkWriter struct{ send func([]byte) error }

func (c *chunkWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		next := p[:min(len(p), snapshotChunk)]
		if err := c.send(next); err != nil {
			return n, err // After io.EOF, CloseAndRecv returns the actual error.
		}
		n, p = n+len(next), p[len(next):]
	}
	return n, nil
}

// Recover bootstraps a new etcd cluster on the machine from the uploaded snapshot. It returns before etcd is running, and succeeds even
// if the snapshot is invalid.
func (c *Client) Recover(ctx context.Context) error {
	return write(ctx, c, "recover etcd", bootstrapTimeout, service.Bootstrap, &machineapi.BootstrapRequest{RecoverEtcd: true})
}
