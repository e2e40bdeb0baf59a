package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// A goal is a state that the wait command can wait for.
type goal string

const (
	done      goal = "done"
	ready     goal = "ready"
	rolledOut goal = "rolled-out"
	removed   goal = "removed"
	succeeded goal = "succeeded"
)

// goalConditions maps each kind and goal to the condition that is True when the goal is reached.
var goalConditions = map[string]map[goal]xpv2.ConditionType{
	cluster.name:   {done: "", ready: xpv2.TypeReady, rolledOut: v1alpha1.TypeRolledOut, removed: ""},
	machine.name:   {done: "", ready: xpv2.TypeReady, rolledOut: v1alpha1.TypeConfigApplied, removed: ""},
	operation.name: {done: v1alpha1.TypeSucceeded, succeeded: v1alpha1.TypeSucceeded, removed: ""},
}

// watchRetryInterval is the interval at which a watch is restarted after it ends, and at which a goal without a watch is checked.
const watchRetryInterval = time.Second

// waitExitCodes is the help text that all waiting commands share.
const waitExitCodes = `Exit codes:
  0    success
  1    an error occurred, the operation failed, the work is blocked, or --timeout expired
  130  you interrupted the wait with Ctrl-C; nothing is canceled`

// errDetached ends a command when the user interrupts the wait.
var errDetached = errors.New("stopped waiting")

func (c *Call) newWaitCommand() *cobra.Command {
	until, timeout := "", time.Duration(0)
	cmd := &cobra.Command{
		Use:   "wait [cluster|topology|machine|operation]",
		Short: "Wait for a resource to reach a state",
		Long: "Wait for a resource to reach a state, and print its progress. Without a name, wait for each cluster in the namespace.\n\n" +
			"Values of --for:\n" +
			"  done        the cluster is Healthy, the machine needs no work, or the operation has succeeded\n" +
			"  ready       the cluster or machine is Ready\n" +
			"  rolled-out  the machine, or every machine in the cluster, is up to date\n" +
			"  removed     the resource no longer exists\n" +
			"  succeeded   the operation finished successfully on all machines\n\n" +
			"done and rolled-out include the latest edit of the topology, and of each referenced Secret and ConfigMap that you can read. They\n" +
			"fail when nothing advances and a cause is Blocked, or has been Degraded for ten minutes. A missing CNI does not end the wait.\n\n" +
			waitExitCodes,
		Example: fmt.Sprintf("  %[1]s wait prod\n  %[1]s wait machine/prod-cp-4 --for ready --timeout 20m", c.Name),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeQualifiedNames(cluster, machine, operation),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return c.waitForAll(cmd.Context(), goal(until), timeout)
			}
			return c.waitFor(cmd.Context(), args[0], goal(until), timeout)
		},
	}
	cmd.Flags().StringVar(&until, "for", string(done), "State to wait for: done, ready, rolled-out, removed or succeeded")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "Maximum time to wait, such as 30m (default: no limit)")
	_ = cmd.RegisterFlagCompletionFunc(
		"for",
		cobra.FixedCompletions(goalNames(cluster, machine, operation), cobra.ShellCompDirectiveNoFileComp),
	)
	return cmd
}

// waitForAll waits for each cluster in the namespace. The timeout applies to each.
func (c *Call) waitForAll(ctx context.Context, until goal, timeout time.Duration) error {
	_, ns, err := c.openSingleNamespace()
	if err != nil {
		return err
	}
	f, err := c.readFleet(ctx, nil)
	if err == nil && len(f.Clusters) == 0 {
		return fmt.Errorf("%s has no cluster to wait for", describeNamespace(ns))
	}
	for i := 0; err == nil && i < len(f.Clusters); i++ {
		err = c.waitFor(ctx, cluster.name+"/"+f.Clusters[i].Name, until, timeout)
	}
	return err
}

func (c *Call) waitFor(ctx context.Context, name string, until goal, timeout time.Duration) error {
	o, remaining, err := c.findOrAwait(ctx, name, until, timeout)
	if errors.As(err, new(*missingError)) && until == removed {
		fmt.Fprintf(c.Out, "%s; treating it as removed\n", err)
		return nil
	}
	if err != nil {
		return err
	}
	if _, known := goalConditions[kindOf(o).name][until]; !known {
		return fmt.Errorf("invalid --for=%q for %s: must be %s", until, displayName(o), joinAlternatives(goalNames(kindOf(o))))
	}
	return c.waitForGoal(ctx, o, until, remaining)
}

// goalNames returns the sorted goals that the given kinds support.
func goalNames(of ...kind) []string {
	var found []string
	for _, k := range of {
		for g := range goalConditions[k.name] {
			found = append(found, string(g))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// waitForGoal watches an object until it reaches a goal, and prints a line whenever its status changes.
func (c *Call) waitForGoal(ctx context.Context, o client.Object, until goal, timeout time.Duration) error {
	limited, cancel := withOptionalTimeout(ctx, timeout)
	defer cancel()
	f := &waiter{Call: c, object: o, name: displayName(o), uid: o.GetUID(), until: until}
	err := wait.PollUntilContextCancel(limited, watchRetryInterval, true, f.getAndWatch)
	return c.describeWaitError(ctx, limited, err, f.name, until, timeout)
}

type waiter struct {
	*Call

	object client.Object
	name   string
	uid    types.UID
	until  goal
	// pending describes why the topology of the object is not rolled out, or is empty.
	pending string
	// progress replaces the status of the object in the output, unless it is empty.
	progress view.Link
	// isSettled is true if the goal is done, and the cluster or machine needs no work.
	isSettled bool
	// blockedPolls counts the consecutive checks that have found the work blocked.
	blockedPolls int
	// lastMessage is the most recently printed message.
	lastMessage string
}

// getAndWatch reads the object and watches it until the goal is reached or the watch ends. It returns no error for transient failures, so
// that the caller retries.
func (f *waiter) getAndWatch(ctx context.Context) (bool, error) {
	k, key := kindOf(f.object), client.ObjectKeyFromObject(f.object)
	var err error
	followsState := f.until == rolledOut || f.until == done
	if followsState { // The topology is read first, so that the object is at least as recent.
		if f.pending, err = pendingTopologyChange(ctx, f.kube, f.object); err != nil {
			return false, f.handleReadError(ctx, err)
		}
	}
	if err = f.kube.Get(ctx, key, f.object); kerrors.IsNotFound(err) {
		return f.handleDeletion()
	}
	if err != nil {
		return false, f.handleReadError(ctx, wrapForbidden(err, "get", k, key.Namespace))
	}
	if followsState { // A watch of the object would miss the progress of the others.
		return f.checkState(ctx)
	}
	if isDone, err := f.checkGoal(f.object); isDone || err != nil {
		return isDone, err
	}
	events, err := f.kube.Watch(ctx, k.newList(), &client.ListOptions{
		Namespace: key.Namespace, FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, key.Name),
		Raw: &metav1.ListOptions{ResourceVersion: f.object.GetResourceVersion()},
	})
	if err != nil {
		return false, f.handleReadError(ctx, wrapForbidden(err, "watch", k, key.Namespace))
	}
	defer events.Stop()
	return f.watch(ctx, events.ResultChan())
}

func (f *waiter) watch(ctx context.Context, events <-chan watch.Event) (bool, error) {
	for {
		select {
		case <-ctx.Done():
			return false, nil
		case e, open := <-events:
			o, ok := e.Object.(client.Object)
			switch {
			case !open || !ok:
				return false, nil // The API server closes a watch after some minutes, or when its resource version is too old.
			case o.GetName() != f.object.GetName():
				continue
			case e.Type == watch.Deleted:
				return f.handleDeletion()
			}
			if isDone, err := f.checkGoal(o); isDone || err != nil {
				return isDone, err
			}
		}
	}
}

// handleReadError returns authentication and authorization errors, which are permanent. It prints other errors and returns nil.
func (f *waiter) handleReadError(ctx context.Context, err error) error {
	if errors.As(err, new(*permissionError)) || kerrors.IsForbidden(err) || kerrors.IsUnauthorized(err) {
		return err
	}
	if ctx.Err() == nil {
		f.printProgress("cannot read the status, retrying: " + formatError(err))
	}
	return nil
}

func (f *waiter) handleDeletion() (bool, error) {
	if f.until != removed && (f.until != done || f.object.GetDeletionTimestamp() == nil) {
		return false, fmt.Errorf("%s was deleted before reaching the state %s", f.name, f.until)
	}
	f.printProgress("removed")
	return true, nil
}

// checkGoal prints the status of the object and reports whether the goal is reached. A condition from an older generation does not
// satisfy the goal.
func (f *waiter) checkGoal(o client.Object) (bool, error) {
	if o.GetUID() != f.uid {
		return f.handleDeletion()
	}
	status := cmp.Or(f.progress, view.Summarize(o, f.Clock.Now()))
	cond, finished := xpv2.Condition{}, false
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		cond = o.GetCondition(goalConditions[cluster.name][f.until])
	case *v1alpha1.TalosMachine:
		cond = o.GetCondition(goalConditions[machine.name][f.until])
	case *v1alpha1.TalosOperation:
		cond, finished = o.Status.GetCondition(goalConditions[operation.name][f.until]), o.Status.FinishedAt != nil
		if finished && predatesRetry(o) {
			status, finished = view.Link{Message: "Waiting for the provider to start the retry"}, false
		}
	}
	current := cond.ObservedGeneration == 0 || cond.ObservedGeneration >= o.GetGeneration()
	isReached := cond.Status == corev1.ConditionTrue || f.isSettled
	switch {
	case f.until == removed:
	case isReached && f.pending != "":
		status = view.Link{Message: f.pending}
	case isReached && current:
		f.printProgress(string(f.until))
		return true, nil
	case finished:
		return false, fmt.Errorf("%s finished without success. %s: %s", f.name, status.Reason, status.Message)
	}
	f.printProgress(strings.TrimPrefix(status.Reason+": "+status.Message, ": "))
	return false, nil
}

// printProgress prints a message with a timestamp, unless it repeats the previous message.
func (f *waiter) printProgress(text string) {
	if text = strings.TrimSuffix(text, ": "); text == f.lastMessage {
		return
	}
	f.lastMessage = text
	p := f.newPrinter()
	p.wrap("", fmt.Sprintf("%s  %s  %s", p.now.Format(time.TimeOnly), f.name, text))
	fmt.Fprint(f.Out, p)
}
