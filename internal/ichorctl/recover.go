package ichorctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/progress"
	"github.com/maesh/provider-ichor/internal/ichorctl/workstation"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

func (c *Call) newRecoverCommand() *cobra.Command {
	var f localFlags
	var request workstation.Request
	from := ""
	cmd := &cobra.Command{
		Use:   "recover -f FILE [cluster]",
		Short: "Restore a cluster that manages itself",
		Long: "Restore the etcd of a cluster that manages itself, from its files, its keys and its snapshot store.\n\n" +
			"The command first copies the data of each surviving control plane to the store. It then selects the newest data, shows its\n" +
			"plan, and asks once. It wipes the etcd and pod data of the survivors, installs the control planes that are in maintenance\n" +
			"mode, starts etcd, and applies the files. After an interruption, run it again.\n\n" +
			"--from is a directory, or a bucket in the form https://<endpoint>/<bucket>/<prefix>, which needs AWS_ACCESS_KEY_ID and\n" +
			"AWS_SECRET_ACCESS_KEY. Omit it if the files have the provider config and the Secret of the bucket.",
		Example: fmt.Sprintf("  %s recover -f prod.yaml --from https://s3.example.org/etcd-snapshots/fleet --lost cp-3", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := withOptionalTimeout(cmd.Context(), f.timeout)
			defer cancel()
			l, err := c.loadLocal(ctx, f, args)
			if err != nil {
				return err
			}
			return c.recover(ctx, l, from, request)
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&from, "from", "", "Bucket URL or directory of the snapshot store")
	cmd.Flags().StringVar(&request.Snapshot, "snapshot", "", "Snapshot to restore, even if etcd is serving (default: the newest data)")
	cmd.Flags().StringSliceVar(&request.Lost, "lost", nil, "Control planes that are destroyed or permanently off")
	return cmd
}

func (c *Call) recover(ctx context.Context, l *localCluster, from string, request workstation.Request) error {
	if l.HasNewKeys {
		return fmt.Errorf("%s does not exist. Specify the keys of the cluster with --secrets", l.flags.secrets)
	}
	l.Confirm = func(ctx context.Context, plan []string) error { return c.confirmLocal(ctx, l, plan) }
	machines, err := workstation.Open(ctx, l.Options)
	if err != nil {
		return err
	}
	defer machines.Close()
	if request.Store, err = l.openStore(ctx, machines, from); err != nil {
		return err
	}
	history, err := machines.Restore(ctx, request)
	if err != nil {
		return err
	}
	api, err := machines.API()
	if err == nil {
		err = c.awaitAPI(ctx, l, api)
	}
	if err != nil {
		return err
	}
	return c.resumeManagement(ctx, l, machines, history, request.Lost)
}

func (l *localCluster) openStore(ctx context.Context, machines *workstation.Cluster, from string) (*snapshotstore.Repository, error) {
	if from == "" {
		repository, err := machines.Snapshots(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w. Specify the snapshot store with --from", err)
		}
		return repository, nil
	}
	store, storeErr := openStore(from)
	identities, err := readIdentities(l.flags.identity)
	if err := cmp.Or(storeErr, err); err != nil {
		return nil, err
	}
	keys, err := snapshotstore.ParseKeys(nil, string(identities))
	if err == nil {
		keys, err = keys.WithBundle(l.Bundle)
	}
	return snapshotstore.NewRepository(store, path.Join(l.Cluster.GetNamespace(), l.Cluster.GetName()), keys), err
}

// resumeManagement brings the restored resources up to date. Its last write records the restore, which marks the command as complete.
func (c *Call) resumeManagement(
	ctx context.Context, l *localCluster, machines *workstation.Cluster, history snapshotstore.Snapshot, lost []string,
) error {
	key, stored := client.ObjectKeyFromObject(l.Cluster), &v1alpha1.TalosCluster{}
	err := l.Log.Await(ctx, "kubernetes", func(ctx context.Context) error {
		if err := c.kube.Get(ctx, key, stored); !kerrors.IsNotFound(err) {
			return progress.Retry(err)
		}
		return errors.New("etcd is restored, but the cluster does not manage itself, so the files were not applied. Check it in its " +
			"management cluster")
	})
	var doubts []string
	switch last, _ := stored.LastRestore(); {
	case err != nil:
	case last.At.Time.Before(history.TakenAt.Truncate(time.Second)):
		doubts, err = c.completeRestore(ctx, l, machines, history, lost)
	default:
		fmt.Fprintf(c.Out, "etcd is serving, and the restore of %s is complete, so nothing was restored again.\n", history.RestoredFrom)
	}
	switch {
	case err != nil:
		return err
	case len(doubts) > 0:
		fmt.Fprintf(c.Out, "Check what is pending with %s status, and release the hold if it reports one: %s.\n", c.Name,
			strings.Join(doubts, "; "))
	case len(lost) > 0:
		fmt.Fprintf(c.Out, "Replace the lost control planes: %s.\n", strings.Join(lost, ", "))
	default:
		if err := c.waitFor(ctx, cluster.name+"/"+key.Name, done, 0); err != nil {
			return fmt.Errorf("etcd is restored, but the cluster is not healthy: %w", err)
		}
	}
	return c.finishLocal(ctx, l)
}

// completeRestore returns the reasons why it has not released the hold.
func (c *Call) completeRestore(
	ctx context.Context, l *localCluster, machines *workstation.Cluster, history snapshotstore.Snapshot, lost []string,
) (doubts []string, _ error) {
	if err := c.applyRestored(ctx, l); err != nil {
		return nil, err
	}
	err := l.Log.Await(ctx, "files", func(ctx context.Context) (err error) {
		if doubts, err = c.doubtsAfterRestore(ctx, l, machines); err == nil {
			err = c.recordRestore(ctx, machines, history, lost, len(doubts) == 0)
		}
		return progress.Retry(err)
	})
	return doubts, err
}

// applyRestored applies the files, and waits until the composed resources match them.
func (c *Call) applyRestored(ctx context.Context, l *localCluster) error {
	target, err := c.openInstallation(l.Log)
	if err != nil {
		return err
	}
	key := client.ObjectKeyFromObject(l.Cluster)
	builtIn, own := l.manifests.InOrder(key)
	if err := applyFiles(ctx, l, target, slices.Concat(builtIn, own)); err != nil {
		return err
	}
	return l.Log.AwaitEvery(ctx, time.Second, "files", func(ctx context.Context) error {
		existing, err := c.readAffectedClusters(ctx, l.manifests, []string{key.Name})
		if err != nil {
			return progress.Retry(err)
		}
		d, err := l.manifests.Compare(ctx, key, existing[key])
		if err == nil && !d.IsEmpty() {
			return progress.Pending("waiting until Crossplane has passed them to the machines' resources")
		}
		return err
	})
}

// doubtsAfterRestore lists what a provider would do with the restored resources, although the user may not want it anymore.
func (c *Call) doubtsAfterRestore(ctx context.Context, l *localCluster, machines *workstation.Cluster) (all []string, _ error) {
	key := client.ObjectKeyFromObject(l.Cluster)
	outdated, err := machines.Outdated(ctx)
	stored, storedErr := c.getClusterObjects(ctx, key)
	operations := &v1alpha1.TalosOperationList{}
	if err := cmp.Or(err, storedErr, c.kube.List(ctx, operations, client.InNamespace(key.Namespace))); err != nil {
		return nil, err
	}
	for _, name := range outdated {
		all = append(all, name+" differs from the files")
	}
	for name, m := range stored.Machines {
		if m.IsLeaving() {
			all = append(all, name+" is being removed")
		}
	}
	for i := range operations.Items {
		o := &operations.Items[i]
		if o.Spec.ClusterRef.Name == key.Name && o.Status.FinishedAt == nil && o.Spec.Kind != v1alpha1.OperationSnapshot {
			all = append(all, displayName(o)+" is unfinished")
		}
	}
	slices.Sort(all)
	return all, nil
}

// recordRestore writes what the provider records after its own restore, so that it wipes a lost machine that returns with its old data.
func (c *Call) recordRestore(
	ctx context.Context, machines *workstation.Cluster, history snapshotstore.Snapshot, lost []string, releasesHold bool,
) error {
	key := client.ObjectKeyFromObject(machines.Cluster)
	f, err := machines.SurveyWith(ctx, c.kube)
	stored := &v1alpha1.TalosCluster{}
	if err := cmp.Or(err, c.kube.Get(ctx, key, stored)); err != nil {
		return err
	}
	if f.Rollout.CheckpointUnknown != "" {
		return errors.New(f.Rollout.CheckpointUnknown)
	}
	last := v1alpha1.LastRestore{At: metav1.NewTime(history.TakenAt)}
	for _, m := range f.Machines {
		if m.LastMember != 0 && slices.ContainsFunc(lost, func(name string) bool { return machines.IsNamed(m.Name, name) }) {
			last.LostMembers, last.WipeOnReturn = append(last.LostMembers, uint64(m.LastMember)), true
		}
	}
	text, err := json.Marshal(last)
	if err != nil {
		return err
	}
	record := map[string]string{v1alpha1.AnnotationRestored: history.RestoredFrom, v1alpha1.AnnotationLastRestore: string(text)}
	if releasesHold && f.Rollout.RestoreHold != "" {
		record[v1alpha1.AnnotationAcceptCheckpoint] = f.Rollout.RestoreHold
	}
	return optimistic.Annotate(ctx, c.kube, stored, record)
}
