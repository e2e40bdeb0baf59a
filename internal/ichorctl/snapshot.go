package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

const helpSnapshotStore = "The store is a directory, or a bucket in the form https://<endpoint>/<bucket>/<prefix>. A bucket needs\n" +
	"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. AWS_SESSION_TOKEN, AWS_REGION and AWS_CA_BUNDLE are optional."

var errNoSnapshot = errors.New("the store has no usable snapshot of this cluster. Check --from, --namespace and the cluster name")

type snapshotFlags struct{ from, identity, secrets, file string }

func (c *Call) newSnapshotCommand() *cobra.Command {
	var f snapshotFlags
	example := func(command, flags string) string {
		return fmt.Sprintf("  %s snapshot %s prod --from https://s3.example.org/etcd-snapshots/fleet%s", c.Name, command, flags)
	}
	group := &cobra.Command{
		Use: "snapshot", Short: "Read stored etcd snapshots without a cluster", Example: example("list", ""), RunE: requireSubcommand,
		Long: "Read stored etcd snapshots without a management cluster.\n\n" + helpSnapshotStore,
	}
	list := &cobra.Command{
		Use: "list CLUSTER --from STORE", Short: "List the stored snapshots of a cluster", Example: example("list", ""),
		Long: "List the stored snapshots of a cluster, starting with the latest.\n\n" + helpSnapshotStore,
		Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error { return c.listSnapshots(cmd.Context(), f.from, args[0]) },
	}
	get := &cobra.Command{
		Use: "get CLUSTER [SNAPSHOT] --from STORE -o FILE", Short: "Download, decrypt and verify a snapshot",
		Long: "Download and decrypt an etcd snapshot, and verify its checksum. The default is the snapshot with the newest data.\n\n" +
			"The file works with talosctl bootstrap --recover-from. It has mode 0600, and an existing file is never overwritten.\n\n" +
			helpSnapshotStore,
		Example: example("get", " --identity age.key -o db.snapshot"),
		Args:    cobra.RangeArgs(1, 2), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.getSnapshot(cmd.Context(), f, args[0], append(args, "")[1])
		},
	}
	group.PersistentFlags().StringVar(&f.from, "from", "", "Bucket URL or directory of the snapshot store")
	get.Flags().StringVar(&f.identity, "identity", "", "File with the age key of an encrypted snapshot")
	get.Flags().StringVar(&f.secrets, "secrets", "", "Secrets bundle to compare the cluster ID with; a file from talosctl has no ID")
	get.Flags().StringVarP(&f.file, "output", "o", "", "File to create")
	group.AddCommand(list, get)
	return group
}

func (c *Call) listSnapshots(ctx context.Context, from, cluster string) error {
	snapshots, err := c.openSnapshots(from, cluster, "")
	if err != nil {
		return err
	}
	all, err := snapshots.List(ctx)
	if err != nil || len(all) == 0 {
		return cmp.Or(err, errNoSnapshot)
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "NAME\tTAKEN\tREVISION\tBYTES\tENCRYPTED\tDAMAGE")
	for _, s := range all {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%t\t%s\n",
			singleLine(s.Name), s.TakenAt.UTC().Format(time.RFC3339), s.Revision, s.Size, s.Encrypted, cmp.Or(singleLine(s.Copy.Damage), "none"))
	}
	return w.Flush()
}

func (c *Call) getSnapshot(ctx context.Context, f snapshotFlags, cluster, name string) error {
	if f.file == "" {
		return errors.New("specify the file for the snapshot with -o")
	}
	snapshots, err := c.openSnapshots(f.from, cluster, f.identity)
	if err == nil && name == "" {
		name, err = c.newestSnapshot(ctx, snapshots)
	}
	if err != nil {
		return err
	}
	s, err := snapshots.Get(ctx, name)
	if err != nil {
		return err
	}
	if err := checkSnapshot(s, f.secrets); err != nil {
		return err
	}
	switch err := download(ctx, snapshots, s, f.file); {
	case errors.Is(err, snapshotstore.ErrNoKey), errors.Is(err, snapshotstore.ErrWrongKey):
		return fmt.Errorf("cannot decrypt snapshot %q: specify a file with the matching age key with --identity", name)
	case err != nil:
		return err
	}
	fmt.Fprintf(c.Out, "verified and wrote %s (snapshot %s)\n", f.file, singleLine(name))
	return nil
}

// newestSnapshot returns the name of the snapshot that a restore would select.
func (c *Call) newestSnapshot(ctx context.Context, snapshots *snapshotstore.Repository) (string, error) {
	all, err := snapshots.List(ctx)
	if err != nil {
		return "", err
	}
	switch newest, refusal := restore.Select(facts.Cluster{TakenAt: c.Clock.Now()}, snapshotstore.Candidates(all)); {
	case refusal != nil:
		return "", fmt.Errorf("cannot determine which snapshot has the newest data. Name one from the output of %s snapshot list", c.Name)
	case newest.Name == "":
		return "", errNoSnapshot
	default:
		return newest.Name, nil
	}
}

// checkSnapshot returns an error if etcd cannot start from a snapshot, or if the snapshot does not match the secrets bundle at a path.
func checkSnapshot(s snapshotstore.Snapshot, secrets string) error {
	if s.Copy.Damage != "" {
		return fmt.Errorf("snapshot %q is a copy of a damaged database: %s. Name another snapshot", s.Name, s.Copy.Damage)
	}
	if secrets == "" {
		return nil
	}
	bundle, err := readBundle(secrets)
	if err != nil {
		return err
	}
	return restore.CheckSnapshot(s.Candidate(), bundle.ClusterID())
}

// download writes a snapshot to a new file. It removes the file unless the checksum is correct.
func download(ctx context.Context, snapshots *snapshotstore.Repository, s snapshotstore.Snapshot, path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write the snapshot: %w", err)
	}
	if err := errors.Join(snapshots.Read(ctx, s, file), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
