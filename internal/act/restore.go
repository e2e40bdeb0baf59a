package act

import (
	"context"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/step"
)

// A Snapshot of etcd that a machine is to begin with.
type Snapshot struct {
	// Name of it.
	Name string
	// Read writes it to somebody. It fails if it is not whole.
	Read func(ctx context.Context, to io.Writer) error
}

// A Recoverer can begin etcd with a snapshot. *talos.Client satisfies it.
type Recoverer interface {
	Prover
	SendSnapshot(ctx context.Context, read func(to io.Writer) error) error
	Recover(ctx context.Context) error
}

// recoverEtcd has the target begin a new etcd with a snapshot. It is sent in the background, and a later pass tells the machine to begin,
// after that was written down: a second time in the same boot would destroy what the first one began.
func (a *Actor) recoverEtcd(ctx context.Context, j Job, d step.Act, t Target, m Recoverer) error {
	if err := a.irreversible(ctx, j.Lock, d, t, m); err != nil {
		return err
	}
	key, send := t.By.String(), Call{Step: d.Step, With: j.Snapshot.Name + " to " + t.Name + " in boot " + t.BootID}
	last, err := a.background.Last(key)
	if last != send {
		return a.inBackground(j.Lock, t, send, func(ctx context.Context) error {
			return m.SendSnapshot(ctx, func(to io.Writer) error { return j.Snapshot.Read(ctx, to) })
		})
	}
	a.background.Forget(key)
	if err != nil {
		return fmt.Errorf("cannot send snapshot %q to %q: %w", j.Snapshot.Name, t.Name, err)
	}
	if err := j.Recorder.Record(ctx, d, j.Facts); err != nil {
		return err // It has to be sent once more, which disturbs nothing.
	}
	// The call outlives the reconcile, because Talos leaves etcd stopped if it is canceled.
	if err := j.Lock.RenewWhile(context.WithoutCancel(ctx), m.Recover); err != nil {
		return fmt.Errorf("cannot have %q begin etcd with snapshot %q: %w", t.Name, j.Snapshot.Name, err)
	}
	return nil
}

// DataLabels returns the volumes on which etcd and pods keep what they have.
func DataLabels(talosVersion facts.Known[string]) []string {
	labels := []string{"EPHEMERAL"}
	if text, ok := talosVersion.Get(); ok {
		if v, err := version.ParseSemantic(text); err == nil && v.AtLeast(dedicatedVolumes) {
			labels = append(labels, "ETCD")
		}
	}
	return labels
}
