package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A credential is a key of the connection Secret, and the name of the command that prints it.
type credential string

const (
	kubeconfig  credential = "kubeconfig"
	talosconfig credential = "talosconfig"
)

func (c *Call) newCredentialCommand(key credential) *cobra.Command {
	file := ""
	cmd := &cobra.Command{
		Use:   string(key) + " [cluster]",
		Short: "Get the " + string(key) + " of a cluster",
		Long: "Get the " + string(key) + " of a cluster from its connection Secret.\n\n" +
			"The file grants administrator access to the cluster. Its certificate expires, and the provider renews it in the Secret, so\n" +
			"run the command again to get a current copy. You can omit the name if the namespace has only one cluster.",
		Example: fmt.Sprintf("  %[1]s %[2]s prod -o prod.%[2]s", c.Name, key),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := c.getCredential(cmd.Context(), key, append(args, "")[0])
			if err != nil {
				return err
			}
			if file != "" {
				return replacePrivateFile(file, data)
			}
			_, err = c.Out.Write(data)
			return err
		},
	}
	cmd.Flags().StringVarP(&file, "output", "o", "", "File to create or replace, with mode 0600 (default: standard output)")
	return cmd
}

// clusterOrOnly returns the named cluster, or the only cluster of the namespace if the name is empty.
func (c *Call) clusterOrOnly(ctx context.Context, name string) (*v1alpha1.TalosCluster, error) {
	if name == "" {
		return c.onlyCluster(ctx, "as an argument")
	}
	return findAs[*v1alpha1.TalosCluster](ctx, c, name)
}

func (c *Call) getCredential(ctx context.Context, key credential, name string) ([]byte, error) {
	of, err := c.clusterOrOnly(ctx, name)
	if err != nil {
		return nil, err
	}
	data, err := readCredential(ctx, c.kube, of, key)
	if err == nil && key == kubeconfig && !isSelfContained(data) {
		return nil, errors.New("the kubeconfig in the connection Secret is invalid, runs a program or reads local files. The provider " +
			"never writes such a kubeconfig, so check which users can write that Secret")
	}
	return data, err
}

// isSelfContained reports whether a kubeconfig has only embedded credentials. Any other kubeconfig could compromise the workstation.
func isSelfContained(data []byte) bool {
	config, err := clientcmd.Load(data)
	if err != nil {
		return false
	}
	for _, user := range config.AuthInfos {
		if user.Exec != nil || user.AuthProvider != nil {
			return false
		}
	}
	for _, path := range clientcmd.GetConfigFileReferences(config) {
		if *path != "" {
			return false
		}
	}
	return true
}

// replacePrivateFile atomically writes a file that only its owner can read, even if an earlier file had another mode.
func replacePrivateFile(path string, data []byte) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("cannot write %s: it is not a regular file", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".ichorctl-")
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, err)
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, errors.Join(err, os.Remove(f.Name())))
	}
	return nil
}
