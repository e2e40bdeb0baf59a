package ichorctl

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
	"github.com/maesh/provider-ichor/internal/survey"
)

func (c *Call) newRetryCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "retry <machine|operation>",
		Short: "Retry a failed machine change or operation",
		Long: "Retry a failed operation, or a change after which a machine failed its health checks.\n\n" +
			"Fix the cause of the failure first. Each call requests one retry.",
		Example: fmt.Sprintf("  %[1]s retry w-3\n  %[1]s retry operation/reboot-workers", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeQualifiedNames(machine, operation),
		RunE: func(cmd *cobra.Command, args []string) error { return c.requestRetry(cmd.Context(), args[0]) },
	}
}

func (c *Call) requestRetry(ctx context.Context, name string) error {
	o, err := c.find(ctx, name, machine, operation)
	if err != nil {
		return err
	}
	if err := c.patchWithRetry(ctx, o, func() error {
		if err := checkRetry(o, c.Clock.Now()); err != nil {
			return err
		}
		meta.AddAnnotations(o, map[string]string{v1alpha1.AnnotationRetry: c.Clock.Now().UTC().Format(time.RFC3339)})
		return nil
	}); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "Requested a retry of %s. To check progress, run: %s explain %[1]s\n", displayName(o), c.Name)
	return nil
}

// checkRetry returns an error if the retry annotation of an object would have no effect.
func checkRetry(o client.Object, now time.Time) error {
	if m, ok := o.(*v1alpha1.TalosMachine); ok && !survey.HasUnretriedFailure(m) {
		if applied := m.GetCondition(v1alpha1.TypeConfigApplied); applied.Reason == reasons.RolloutStopped {
			return fmt.Errorf("a retry of %s would have no effect. %s", displayName(o), applied.Message)
		}
	}
	if !canRetry(o) {
		return fmt.Errorf("%s has not failed, so there is nothing to retry. %s", displayName(o), view.Summarize(o, now).Message)
	}
	return nil
}

// canRetry reports whether an object may be waiting for a manual retry. It is true for a machine unless the ConfigApplied condition rules
// out a failure.
func canRetry(o client.Object) bool {
	switch o := o.(type) {
	case *v1alpha1.TalosOperation:
		return o.Status.Phase == v1alpha1.OperationFailed
	case *v1alpha1.TalosMachine:
		return !slices.Contains([]xpv2.ConditionReason{reasons.InSync, reasons.Verifying, reasons.WaitingForTurn, reasons.NotApplied},
			o.GetCondition(v1alpha1.TypeConfigApplied).Reason)
	}
	return true
}

// predatesRetry reports whether the final status of an operation describes the attempt before a retry. The provider updates the record
// first and the status later.
func predatesRetry(o *v1alpha1.TalosOperation) bool {
	record, err := o.OperationRecord()
	return err == nil && (survey.IsRetryPending(o, record) || (record.Retry != "" && record.Phase != o.Status.Phase))
}
