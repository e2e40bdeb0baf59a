package ichorctl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func (c *Call) newHoldCommand() *cobra.Command {
	owner, reason, release := "", "", false
	cmd := &cobra.Command{
		Use:   "hold <machine>",
		Short: "Hold a machine, or release a hold",
		Long: "Hold a machine, or release a hold.\n\n" +
			"While a machine has a hold, no change or operation starts on it, and its removal stops after the drain. Each owner has one\n" +
			"hold. Flux and Argo CD keep a hold that this command has set.",
		Example: fmt.Sprintf("  %[1]s hold prod-worker-1 --reason \"rebuilding a replica\"\n  %[1]s hold prod-worker-1 --release", c.Name),
		Args:    cobra.ExactArgs(1), ValidArgsFunction: c.completeNames(machines),
		RunE: func(cmd *cobra.Command, args []string) error {
			if release == (strings.TrimSpace(reason) != "") {
				return errors.New("specify either --reason, which other users see on the machine, or --release")
			}
			m, err := findAs[*v1alpha1.TalosMachine](cmd.Context(), c, args[0])
			if err == nil {
				err = c.patchWithRetry(cmd.Context(), m, func() error { return setHold(m, owner, strings.TrimSpace(reason)) })
			}
			if err == nil {
				fmt.Fprintf(c.Out, "%s: the hold of %s is %s\n", displayName(m), owner, map[bool]string{false: "set", true: "released"}[release])
			}
			return err
		},
	}
	cmd.Flags().StringVar(&owner, "owner", "user", "Owner of the hold, such as a team or a program")
	cmd.Flags().StringVar(&reason, "reason", "", "One-line reason for the hold")
	cmd.Flags().BoolVar(&release, "release", false, "Release the hold of the owner")
	return cmd
}

// setHold sets the hold of an owner, or removes it if the reason is empty.
func setHold(m *v1alpha1.TalosMachine, owner, reason string) error {
	key := v1alpha1.AnnotationHoldPrefix + owner
	_, exists := m.GetAnnotations()[key]
	switch removal := m.Status.AtProvider.Removal; {
	case reason == "" && !exists:
		return fmt.Errorf("%s has no hold of the owner %q; %w", displayName(m), owner, errUnchanged)
	case reason == "":
		meta.RemoveAnnotations(m, key)
	case removal != nil && removal.Irreversible:
		return fmt.Errorf("the removal of %s is past its point of no return, so a hold would have no effect", displayName(m))
	default:
		meta.AddAnnotations(m, map[string]string{key: reason})
	}
	return nil
}
