package ichorctl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/rewrite"
)

func (c *Call) newConvertCommand() *cobra.Command {
	var paths []string
	inPlace := false
	cmd := &cobra.Command{
		Use:   "convert -f FILE [cluster]",
		Short: "Rewrite manifests for the form of Talos 1.14",
		Long: "Rewrite manifests for the configuration form of Talos 1.14.\n\n" +
			"The command sets configVersion, and rewrites the patches of each cluster in the files, or of the named one. That includes\n" +
			"ConfigMaps in the files. It keeps comments, but not the indentation. It needs no management cluster and applies nothing.\n" +
			"Review the result with diff. Applying it reboots every machine.\n\n" +
			"Exit codes:\n" +
			"  0    the result is valid\n" +
			"  1    the input is invalid, or an error occurred\n" +
			"  3    the result is written, but you must finish the listed patches",
		Example: fmt.Sprintf("  %[1]s convert -f prod.yaml > converted.yaml\n  %[1]s convert -f clusters/ --in-place prod", c.Name),
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(paths) == 0 {
				return errors.New("specify the manifests with -f")
			}
			return c.convert(cmd.Context(), paths, append(args, "")[0], inPlace)
		},
	}
	cmd.Flags().StringSliceVarP(&paths, "filename", "f", nil, "YAML files, or directories, to convert; use - for standard input")
	cmd.Flags().BoolVar(&inPlace, "in-place", false, "Overwrite the files that change, instead of printing all files")
	return cmd
}

func (c *Call) convert(ctx context.Context, paths []string, only string, inPlace bool) error {
	ns, err := c.manifestNamespace()
	if err != nil {
		return err
	}
	var files []*rewrite.File
	input := &preview.Files{Namespace: ns}
	if err := c.readManifests(ctx, paths, func(name string, r io.Reader) error {
		if inPlace && name == standardInput {
			return errors.New("--in-place needs files, not standard input")
		}
		var data bytes.Buffer
		err := input.Load(ctx, name, io.TeeReader(r, &data)) // It applies the limits.
		files = append(files, &rewrite.File{Name: name, Data: data.Bytes()})
		return err
	}); err != nil {
		return err
	}
	manual, err := rewrite.Convert(files, ns, only)
	if err != nil {
		return err
	}
	if err := c.writeConverted(files, inPlace); err != nil {
		return err
	}
	if err := validateConverted(ctx, files, ns, only); err != nil && len(manual) == 0 {
		manual = append(manual, formatError(err))
	}
	for _, problem := range manual {
		fmt.Fprintf(c.Err, "not converted: %s\n", problem)
	}
	if len(manual) > 0 {
		return errBlocked
	}
	return nil
}

func (c *Call) writeConverted(files []*rewrite.File, inPlace bool) (err error) {
	for i, f := range files {
		switch {
		case !inPlace && i > 0:
			_, err = fmt.Fprintf(unfiltered(c.Out), "\n---\n%s", f.Data)
		case !inPlace:
			_, err = unfiltered(c.Out).Write(f.Data)
		case f.IsChanged:
			if err = os.WriteFile(f.Name, f.Data, 0o600); err == nil { // An existing file keeps its permissions.
				fmt.Fprintln(c.Out, "converted", f.Name)
			}
		}
		if err != nil {
			return fmt.Errorf("cannot write the manifests: %w", err)
		}
	}
	return nil
}

// validateConverted returns the first error that the result would cause. Talos 1.14 refuses some arguments only in the new form.
func validateConverted(ctx context.Context, files []*rewrite.File, namespace, only string) error {
	result := &preview.Files{Namespace: namespace}
	for _, f := range files {
		if err := result.Load(ctx, f.Name, bytes.NewReader(f.Data)); err != nil {
			return err
		}
	}
	err := result.ResolveSelectors()
	for _, key := range preview.Clusters(result) {
		if err == nil && (only == "" || only == key.Name) {
			_, err = result.Compare(ctx, key, preview.ClusterObjects{})
		}
	}
	return err
}
