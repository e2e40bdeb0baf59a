package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/agefile"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/kube/optimistic"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

func (c *Call) newExportCommand() *cobra.Command {
	var file string
	var recipients []string
	cmd := &cobra.Command{
		Use:   "export [cluster] -o FILE",
		Short: "Save the keys that a rebuild needs",
		Long: "Write the PKI of a cluster, its first Talos version and its earlier endpoints to one file, and record that the PKI is saved.\n\n" +
			"The file gives full access to the cluster and decrypts its snapshots. Keep it outside of the management cluster. It has mode\n" +
			"0600, and an existing file is never overwritten. Export again after a CA rotation.\n\n" +
			"secretsRef and the flag --secrets of render and snapshot accept the file. talosctl accepts it if it is not encrypted.",
		Example: fmt.Sprintf(
			"  %[1]s export prod -o prod-secrets.yaml\n  %[1]s export prod --recipient age1... -o prod-secrets.yaml.age",
			c.Name,
		),
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.export(cmd.Context(), append(args, "")[0], file, recipients)
		},
	}
	cmd.Flags().StringVarP(&file, "output", "o", "", "File to create")
	cmd.Flags().StringArrayVarP(&recipients, "recipient", "r", nil, "Public age key to encrypt the file to; can be repeated")
	return cmd
}

func (c *Call) export(ctx context.Context, name, file string, recipients []string) error {
	if file == "" || file == "-" {
		return errors.New("specify the file for the keys with -o")
	}
	of, err := c.clusterOrOnly(ctx, name)
	if err != nil {
		return err
	}
	bundle, secret, err := c.connector(c.kube).PKI(ctx, of)
	if err != nil {
		return err
	}
	if bundle.Rotation() != nil {
		return errors.New("a CA rotation is in progress, so the keys are about to change. Export them when the rotation has finished")
	}
	data, err := encodeExport(of, bundle, recipients)
	if err != nil {
		return err
	}
	if err := createPrivateFile(file, func(to *os.File) error { _, err := to.Write(data); return err }); err != nil {
		return err
	}
	saved := map[string]string{v1alpha1.AnnotationSavedPKI: connect.PKIDigest(secret.Data[connect.PKISecretKey])}
	if err := optimistic.Annotate(ctx, c.kube, secret, saved); err != nil {
		return fmt.Errorf("wrote %s, but cannot record that the PKI is saved: %w", file, err)
	}
	fmt.Fprintf(c.Out, "wrote %s, and recorded that the PKI of %s is saved\n", file, displayName(of))
	return nil
}

// encodeExport returns the content of the file. Its first line names the cluster, because the namespace and the name locate its snapshots.
func encodeExport(of *v1alpha1.TalosCluster, bundle *pki.Bundle, recipients []string) ([]byte, error) {
	data, err := bundle.Export()
	if err != nil {
		return nil, err
	}
	data = append(fmt.Appendf(nil, "# The keys of TalosCluster %s in namespace %s.\n", of.GetName(), of.GetNamespace()), data...)
	if len(recipients) == 0 {
		return data, nil
	}
	return agefile.Encrypt(data, recipients)
}

// connector reads the PKI and the snapshot store of a cluster as the provider does, but with the permissions of the user. It opens no
// connection to a machine.
func (c *Call) connector(kube client.Reader) *connect.Connector {
	return connect.NewVia(c.via, kube, nil, c.Clock)
}

// createPrivateFile creates a file that only its owner can read. It removes the file unless all data has reached the disk.
func createPrivateFile(path string, write func(*os.File) error) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("cannot create the file: %w", err)
	}
	if err := errors.Join(write(file), file.Sync(), file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// readBundle reads a Talos secrets bundle or an exported file. identity is the path of an age key file, or empty.
func readBundle(path, identity string) (*pki.Bundle, error) {
	data, err := readFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the secrets bundle: %w", err)
	}
	identities, err := readIdentities(identity)
	if err != nil {
		return nil, err
	}
	switch data, err = agefile.Decrypt(data, identities); {
	case errors.Is(err, agefile.ErrNoIdentity):
		return nil, fmt.Errorf("cannot decrypt %s: specify a file with the matching age key with --identity", path)
	case err != nil:
		return nil, fmt.Errorf("cannot decrypt %s: %w", path, err)
	}
	return pki.ParseBundle(data)
}

func readIdentities(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := readFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the age key: %w", err)
	}
	return data, nil
}
