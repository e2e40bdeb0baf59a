package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/ichorctl/adopt"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// renderedCertificateTTL is the lifetime of the client certificate in a rendered talosconfig.
const renderedCertificateTTL = 365 * 24 * time.Hour

type renderFlags struct {
	files            []string
	secrets, dir     string
	identity         string
	generatesSecrets bool
}

func (c *Call) newRenderCommand() *cobra.Command {
	var f renderFlags
	cmd := &cobra.Command{
		Use:   "render -f FILE [cluster]",
		Short: "Print or write the configuration of each machine",
		Long: "Print or write the Talos configuration of each listed machine, without a management cluster.\n\n" +
			"The command accepts the same files as diff, and assumes machines that boot a stock Talos medium for metal. It skips machines\n" +
			"from a class or an inventory.\n\n" +
			"Without --secrets, the output has placeholders instead of keys, passwords and environment variables, and lacks the patches\n" +
			"in Secrets. Arguments, embedded files and manifests are printed unless they contain a private key.\n\n" +
			"With --secrets, the command writes one file per machine and a talosconfig that is valid for one year. The files have mode\n" +
			"0600, and existing files are never overwritten. All ConfigMaps and Secrets with patches must be in the input.",
		Example: fmt.Sprintf("  %[1]s render -f prod.yaml\n"+
			"  %[1]s render -f prod.yaml --secrets secrets.yaml --generate-secrets -o prod/", c.Name),
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return c.render(cmd.Context(), f, args) },
	}
	cmd.Flags().StringSliceVarP(&f.files, "filename", "f", nil, "YAML or JSON files, or directories; use - for standard input")
	cmd.Flags().StringVar(&f.secrets, "secrets", "", "File from the command export, or a secrets bundle from talosctl gen secrets")
	cmd.Flags().StringVar(&f.identity, "identity", "", "File with the age key that decrypts the file of --secrets")
	cmd.Flags().BoolVar(&f.generatesSecrets, "generate-secrets", false, "Create the file of --secrets with a new bundle")
	cmd.Flags().StringVarP(&f.dir, "output", "o", "", "Directory for the files; required with --secrets")
	return cmd
}

func (f renderFlags) check() error {
	switch {
	case len(f.files) == 0:
		return errors.New("specify the manifests with -f")
	case f.secrets == "" && f.generatesSecrets:
		return errors.New("specify the file for the new bundle with --secrets")
	case f.secrets != "" && f.dir == "":
		return errors.New("specify a directory with -o, because the configurations contain the keys of the cluster")
	}
	return nil
}

func (c *Call) render(ctx context.Context, f renderFlags, only []string) error {
	if err := f.check(); err != nil {
		return err
	}
	files, key, err := c.loadOneCluster(ctx, f.files, only)
	if err != nil {
		return err
	}
	bundle, err := f.bundle(files.FormVersion(key))
	if err != nil {
		return err
	}
	r, err := files.Render(ctx, key, bundle)
	if err != nil {
		return err
	}
	if bundle != nil {
		r.Warnings = append(r.Warnings, adoptionWarnings(r, bundle)...)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(c.Err, "warning:", warning)
	}
	var out []adopt.File
	for _, m := range r.Machines {
		out = append(out, adopt.File{Name: m.Name + ".yaml", Data: append([]byte("# "+m.Name+"\n"), m.Data...)})
	}
	if bundle == nil {
		return c.writeFiles(f.dir, out)
	}
	return c.writeCluster(f, r, bundle, out)
}

// writeCluster writes the configurations and the credentials of a cluster.
func (c *Call) writeCluster(f renderFlags, r preview.Rendering, bundle *pki.Bundle, configs []adopt.File) error {
	credentials, err := bundle.Talosconfig(r.Cluster.GetName(), r.Endpoints, renderedCertificateTTL, c.Clock.Now())
	configs = append(configs, adopt.File{Name: string(talosconfig), Data: credentials})
	if err = cmp.Or(err, checkAbsent(f.dir, configs)); err == nil && f.generatesSecrets { // A new bundle would not match earlier files.
		err = c.writeBundle(f.secrets, bundle)
	}
	if err != nil {
		return err
	}
	return c.writeFiles(f.dir, configs)
}

// checkAbsent returns an error if a directory already has one of the files.
func checkAbsent(dir string, files []adopt.File) error {
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.Name)); err == nil && dir != "" {
			return fmt.Errorf("cannot write %s: %w", filepath.Join(dir, f.Name), fs.ErrExist)
		}
	}
	return nil
}

// adoptionWarnings returns the settings that the provider or talosctl need, in addition to the configurations.
func adoptionWarnings(r preview.Rendering, bundle *pki.Bundle) (all []string) {
	p := r.Cluster.Spec.ForProvider
	switch {
	case p.SecretsRef == nil:
		all = append(all, "secretsRef is not set. Set it before you apply the manifests, or the provider generates other keys")
	case p.SecretsRef.TalosVersion == "" && len(bundle.Endpoints()) == 0: // An exported file has the version.
		all = append(all, "secretsRef.talosVersion is not set, so the configurations are for a cluster that was created with Talos "+
			p.Versions.Talos+". Otherwise, set it to the first version of the cluster")
	}
	for _, m := range r.Machines {
		if s, ok := spec.Schematic(r.Cluster, m.TalosMachine); ok {
			all = append(all, "the installer needs the schematic "+s.ID()+". If the boot medium has another one, create it in the Image Factory")
		}
	}
	return slices.Compact(all)
}

// loadOneCluster loads the manifests and selects the cluster that only names, or else their only cluster.
func (c *Call) loadOneCluster(ctx context.Context, paths, only []string) (*preview.Files, types.NamespacedName, error) {
	ns, err := c.manifestNamespace()
	if err != nil {
		return nil, types.NamespacedName{}, err
	}
	files := &preview.Files{Namespace: ns}
	if err := c.loadManifests(ctx, files, paths); err != nil {
		return nil, types.NamespacedName{}, err
	}
	keys := slices.DeleteFunc(preview.Clusters(files), func(key types.NamespacedName) bool {
		return files.FormVersion(key) == "" || (len(only) > 0 && only[0] != key.Name && only[0] != key.String())
	})
	if len(keys) != 1 {
		return nil, types.NamespacedName{}, fmt.Errorf("the files contain %d matching clusters. Specify the name of one TalosCluster, "+
			"topology or claim in them", len(keys))
	}
	return files, keys[0], nil
}

// bundle returns the secrets bundle of the flags, or nil if they name none.
func (f renderFlags) bundle(talosVersion string) (*pki.Bundle, error) {
	switch {
	case f.secrets == "":
		return nil, nil //nolint:nilnil // The configurations get placeholders.
	case f.generatesSecrets:
		return pki.NewBundle(talosVersion)
	}
	bundle, err := readBundle(f.secrets, f.identity)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w. To create one, add --generate-secrets", err)
	}
	return bundle, err
}

func (c *Call) writeBundle(path string, bundle *pki.Bundle) error {
	data, err := bundle.Marshal()
	if err != nil {
		return err
	}
	return c.writeFiles(filepath.Dir(path), []adopt.File{{Name: filepath.Base(path), Data: data}})
}
