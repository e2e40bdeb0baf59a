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

	"github.com/maesh/provider-ichor/internal/decide/restore"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

const helpSnapshotStore = "Without --from, the command finds the store, its credentials and the keys through the management cluster.\n" +
	"With --from, it needs no cluster. The store is then a directory, or a bucket in the form https://<endpoint>/<bucket>/<prefix>. A\n" +
	"bucket needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. AWS_SESSION_TOKEN, AWS_REGION and AWS_CA_BUNDLE are optional."

var errNoSnapshot = errors.New("the store has no usable snapshot of this cluster. Check the store, --namespace and the cluster name")

type snapshotFlags struct{ from, identity, secrets, file string }

func (c *Call) newSnapshotCommand() *cobra.Command {
	var f snapshotFlags
	example := func(command, flags, offline string) string {
		return fmt.Sprintf(
			"  %[1]s snapshot %[2]s prod%[3]s\n  %[1]s snapshot %[2]s prod --from https://s3.example.org/etcd-snapshots/fleet%[4]s%[3]s",
			c.Name,
			command,
			flags,
			offline,
		)
	}
	group := &cobra.Command{
		Use: "snapshot", Short: "Read stored etcd snapshots", Example: example("list", "", ""), RunE: requireSubcommand,
		Long: "Read stored etcd snapshots.\n\n" + helpSnapshotStore,
	}
	list := &cobra.Command{
		Use:     "list CLUSTER",
		Short:   "List the stored snapshots of a cluster",
		Example: example("list", "", ""),
		Long: "List the stored snapshots of a cluster, starting with the latest. Earlier clusters of that name have another cluster ID.\n\n" +
			helpSnapshotStore,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, args []string) error { return c.listSnapshots(cmd.Context(), f, args[0]) },
	}
	get := &cobra.Command{
		Use: "get CLUSTER [SNAPSHOT] -o FILE", Short: "Download, decrypt and verify a snapshot",
		Long: "Download, decrypt and verify an etcd snapshot. The default is the snapshot with the newest data.\n\n" +
			"The file works with talosctl bootstrap --recover-from. Its revision is raised, so that all clients list the restored objects.\n" +
			"Download it again for each restore. It has mode 0600, and an existing file is never overwritten.\n\n" + helpSnapshotStore,
		Example: example("get", " -o db.snapshot", " --secrets secrets.yaml"),
		Args:    cobra.RangeArgs(1, 2), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.getSnapshot(cmd.Context(), f, args[0], append(args, "")[1])
		},
	}
	group.PersistentFlags().StringVar(&f.from, "from", "", "Bucket URL or directory of the snapshot store")
	get.Flags().StringVar(&f.identity, "identity", "", "File with an age key that decrypts the snapshot or the file of --secrets")
	get.Flags().StringVar(&f.secrets, "secrets", "", "Exported keys or secrets bundle, which selects the cluster ID and decrypts the snapshot")
	get.Flags().StringVarP(&f.file, "output", "o", "", "File to create")
	group.AddCommand(list, get)
	return group
}

// readListing lists a folder, and prints a warning for the files that it skips. An empty folder is an error.
func (c *Call) readListing(ctx context.Context, store clusterStore) (snapshotstore.Listing, error) {
	l, err := store.List(ctx)
	if warning := l.Warning(); warning != nil {
		fmt.Fprintln(c.Err, "warning:", warning)
	}
	if len(l.Snapshots) == 0 && len(l.External) > 0 {
		err = fmt.Errorf("the store has only files from talosctl. They are used only by name, such as %q", l.External[0])
	} else if len(l.Snapshots) == 0 {
		err = cmp.Or(err, errNoSnapshot)
	}
	return l, err
}

func (c *Call) listSnapshots(ctx context.Context, f snapshotFlags, cluster string) error {
	store, err := c.openSnapshots(ctx, f, cluster)
	if err != nil {
		return err
	}
	l, err := c.readListing(ctx, store)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "NAME\tTAKEN\tREVISION\tBYTES\tENCRYPTED\tDAMAGE\tCLUSTER ID")
	for _, s := range l.Snapshots {
		damage := cmp.Or(singleLine(s.Copy.Damage), "none")
		if s.File != "" {
			damage = "invalid description"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%t\t%s\t%.8s\n",
			singleLine(s.Name), s.TakenAt.UTC().Format(time.RFC3339), s.Revision, s.Size, s.Encrypted, damage, singleLine(s.ClusterID))
	}
	return w.Flush()
}

func (c *Call) getSnapshot(ctx context.Context, f snapshotFlags, cluster, name string) error {
	if f.file == "" {
		return errors.New("specify the file for the snapshot with -o")
	}
	store, err := c.openSnapshots(ctx, f, cluster)
	if err == nil && name == "" {
		name, err = c.newestSnapshot(ctx, store)
	}
	if err != nil {
		return err
	}
	s, err := store.Get(ctx, name)
	if err != nil {
		return err
	}
	if err := restore.CheckSnapshot(s.Candidate(), cmp.Or(store.clusterID, s.ClusterID)); err != nil {
		return fmt.Errorf("%w. Name another snapshot", err)
	}
	err = createPrivateFile(f.file, func(to *os.File) error {
		db, err := store.Prepare(ctx, s, c.Clock.Now())
		if err != nil {
			return err
		}
		defer db.Close()
		return db.WriteSnapshot(ctx, to)
	})
	switch {
	case errors.Is(err, snapshotstore.ErrNoKey):
		return fmt.Errorf("cannot decrypt snapshot %q: specify the keys of its cluster with --secrets, or a file with the matching age key "+
			"with --identity", name)
	case err != nil:
		return err
	}
	fmt.Fprintf(c.Out, "verified and wrote %s (snapshot %s)\n", f.file, singleLine(name))
	return nil
}

// newestSnapshot returns the name of the snapshot that a restore would select.
func (c *Call) newestSnapshot(ctx context.Context, store clusterStore) (string, error) {
	l, err := c.readListing(ctx, store)
	if err != nil {
		return "", err
	}
	id := store.clusterID
	for _, s := range l.Snapshots {
		id = cmp.Or(id, s.ClusterID)
	}
	all := l.Of(id)
	if store.clusterID == "" && len(all) < len(l.Snapshots) {
		return "", errors.New("the store has snapshots of several clusters with this name. Specify the keys of one with --secrets")
	}
	switch newest, refusal := restore.Select(c.Clock.Now(), snapshotstore.Candidates(all)); {
	case refusal != nil:
		return "", fmt.Errorf("cannot determine which snapshot has the newest data. Name one from the output of %s snapshot list", c.Name)
	case newest.Name == "":
		return "", errNoSnapshot
	default:
		return newest.Name, nil
	}
}
