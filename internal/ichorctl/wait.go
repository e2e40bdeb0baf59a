package ichorctl

import (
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

// A goal is what somebody waits for.
type goal string

const (
	ready     goal = "ready"
	rolledOut goal = "rolled-out"
	removed   goal = "removed"
	succeeded goal = "succeeded"
)

// tells is the condition that is True when a goal is reached.
var tells = map[string]map[goal]xpv2.ConditionType{
	cluster.name:   {ready: xpv2.TypeReady, rolledOut: v1alpha1.TypeRolledOut, removed: ""},
	machine.name:   {ready: xpv2.TypeReady, rolledOut: v1alpha1.TypeConfigApplied, removed: ""},
	operation.name: {succeeded: v1alpha1.TypeSucceeded, removed: ""},
}

// watchAgain is how long after a watch has ended the next one begins.
const watchAgain = 2 * time.Second

// waitCodes are for the help of each command that waits.
const waitCodes = `Exit codes:
  0    it is done
  1    it failed, or took longer than --timeout
  130  you stopped waiting with Ctrl-C; nothing is cancelled by that`

// errDetached ends a command whose user no longer wants to wait.
var errDetached = errors.New("stopped waiting")

func (c *Call) wait() *cobra.Command {
	until, timeout := "", time.Duration(0)
	cmd := &cobra.Command{
		Use:   "wait <cluster|machine|operation>",
		Short: "Wait until something is done, and show how far it is",
		Long: "Wait until something is done, and show how far it is.\n\n" +
			"  ready       the cluster serves, or the machine works\n" +
			"  rolled-out  all machines run what is declared, or this one does\n" +
			"  removed     it is gone\n" +
			"  succeeded   the operation is over, and every machine had its turn\n\n" + waitCodes,
		Example: fmt.Sprintf("  %[1]s wait prod --for rolled-out\n  %[1]s wait machine/cp-4 --for ready --timeout 20m", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completesAny(cluster, machine, operation),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := c.find(cmd.Context(), args[0], cluster, machine, operation)
			if errors.As(err, new(*missingError)) && until == string(removed) {
				fmt.Fprintf(c.Out, "%s: it is gone, or never was\n", err)
				return nil
			}
			if err != nil {
				return err
			}
			if _, known := tells[kindOf(o).name][goal(until)]; !known {
				return fmt.Errorf("cannot wait for --for=%q of %s: it must be %s", until, called(o), either(goals(kindOf(o))))
			}
			return c.follow(cmd.Context(), o, goal(until), timeout)
		},
	}
	cmd.Flags().StringVar(&until, "for", "", "ready, rolled-out, removed or succeeded")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "How long to wait at most, such as 30m (default: as long as it takes)")
	_ = cmd.MarkFlagRequired("for")
	_ = cmd.RegisterFlagCompletionFunc("for", cobra.FixedCompletions(goals(cluster, machine, operation), cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// goals that objects of these kinds have.
func goals(of ...kind) []string {
	var found []string
	for _, k := range of {
		for g := range tells[k.name] {
			found = append(found, string(g))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// follow an object until a goal is reached, and write a line whenever it says something else.
func (c *Call) follow(ctx context.Context, o client.Object, until goal, timeout time.Duration) error {
	limited, cancel := ctx, context.CancelFunc(func() {})
	if timeout > 0 {
		limited, cancel = context.WithTimeout(ctx, timeout)
	}
	defer cancel()
	f := &follower{Call: c, object: o, name: called(o), uid: o.GetUID(), until: until}
	err := wait.PollUntilContextCancel(limited, watchAgain, true, f.pass)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		fmt.Fprintf(c.Err, "You stopped waiting for %s. Nothing was cancelled: it goes on\n", f.name)
		return errDetached
	case limited.Err() != nil:
		return fmt.Errorf("%s is not %s after %s. It goes on. To see what it waits for: %s explain %[1]s", f.name, until, timeout, c.Name)
	}
	return err
}

type follower struct {
	*Call

	object client.Object
	name   string
	uid    types.UID
	until  goal
	// said is what was written last.
	said string
}

// pass looks at the object, and watches it until it is done or the watch ends. What may pass is tried again.
func (f *follower) pass(ctx context.Context) (bool, error) {
	k, key := kindOf(f.object), client.ObjectKeyFromObject(f.object)
	err := f.kube.Get(ctx, key, f.object)
	if kerrors.IsNotFound(err) {
		return f.gone()
	}
	if err != nil {
		return false, f.lost(ctx, mayNot(err, "get", k, key.Namespace))
	}
	if done, err := f.look(f.object); done || err != nil {
		return done, err
	}
	events, err := f.kube.Watch(ctx, k.all(), &client.ListOptions{
		Namespace: key.Namespace, FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, key.Name),
		Raw: &metav1.ListOptions{ResourceVersion: f.object.GetResourceVersion()},
	})
	if err != nil {
		return false, f.lost(ctx, mayNot(err, "watch", k, key.Namespace))
	}
	defer events.Stop()
	return f.watch(ctx, events.ResultChan())
}

func (f *follower) watch(ctx context.Context, events <-chan watch.Event) (bool, error) {
	for {
		select {
		case <-ctx.Done():
			return false, nil
		case e, open := <-events:
			o, ok := e.Object.(client.Object)
			switch {
			case !open || !ok:
				return false, nil // Servers end a watch after some minutes, and say so when a version is too old.
			case o.GetName() != f.object.GetName():
				continue
			case e.Type == watch.Deleted:
				return f.gone()
			}
			if done, err := f.look(o); done || err != nil {
				return done, err
			}
		}
	}
}

// lost says why the object cannot be seen now, and returns an error only if it will not be seen later either.
func (f *follower) lost(ctx context.Context, err error) error {
	if errors.As(err, new(*rightError)) || kerrors.IsForbidden(err) || kerrors.IsUnauthorized(err) {
		return err
	}
	if ctx.Err() == nil {
		f.say("cannot be seen now, and is tried again: " + explained(err))
	}
	return nil
}

func (f *follower) gone() (bool, error) {
	if f.until != removed {
		return false, fmt.Errorf("%s is gone, so it will never be %s", f.name, f.until)
	}
	f.say("it is gone")
	return true, nil
}

// look at what the object says, and report whether the goal is reached. What was said of an older declaration does not count.
func (f *follower) look(o client.Object) (bool, error) {
	if o.GetUID() != f.uid {
		return f.gone()
	}
	says := view.Says(o)
	told, finished := xpv2.Condition{}, false
	switch o := o.(type) {
	case *v1alpha1.TalosCluster:
		told = o.GetCondition(tells[cluster.name][f.until])
	case *v1alpha1.TalosMachine:
		told = o.GetCondition(tells[machine.name][f.until])
	case *v1alpha1.TalosOperation:
		told, finished = o.Status.GetCondition(tells[operation.name][f.until]), o.Status.FinishedAt != nil
	}
	current := told.ObservedGeneration == 0 || told.ObservedGeneration >= o.GetGeneration()
	switch {
	case f.until == removed:
	case told.Status == corev1.ConditionTrue && current:
		f.say(string(f.until))
		return true, nil
	case finished:
		return false, fmt.Errorf("%s is over, and did not succeed. %s: %s", f.name, says.Reason, says.Message)
	}
	f.say(strings.TrimPrefix(says.Reason+": "+says.Message, ": "))
	return false, nil
}

// say something once, with the time.
func (f *follower) say(text string) {
	if text = strings.TrimSuffix(text, ": "); text == f.said {
		return
	}
	f.said = text
	p := f.paper()
	p.wrap("", fmt.Sprintf("%s  %s  %s", p.now.Format(time.TimeOnly), f.name, text))
	fmt.Fprint(f.Out, p)
}
