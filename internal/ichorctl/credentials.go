package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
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
	file, entry, personal := "", "", personalCredential{}
	cmd := &cobra.Command{
		Use:   string(key) + " [cluster]",
		Short: "Get the " + string(key) + " of a cluster",
		Long: "Get the " + string(key) + " of a cluster from its connection Secret.\n\n" +
			"The file grants administrator access to the cluster. Its certificate expires, and the provider renews it in the Secret, so\n" +
			"run the command again to get a current copy. You can omit the name if the namespace has only one cluster.\n\n" +
			"With --name, the command instead issues a personal credential with a role and a lifetime. That needs the right to read the\n" +
			"PKI Secret of the cluster.",
		Example: fmt.Sprintf("  %[1]s %[2]s prod -o prod.%[2]s\n  %[1]s %[2]s prod --name=alice --role=reader --lifetime=8h", c.Name, key),
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("name") && (cmd.Flags().Changed("role") || cmd.Flags().Changed("lifetime")) {
				return errors.New("--role and --lifetime need --name")
			}
			of, err := c.clusterOrOnly(cmd.Context(), append(args, "")[0])
			if err != nil {
				return err
			}
			var data []byte
			if cmd.Flags().Changed("name") {
				data, err = c.issuePersonal(cmd.Context(), of, key, personal)
			} else {
				data, err = c.getCredential(cmd.Context(), of, key, entry)
			}
			via := c.via
			if cmd.Flags().Changed("name") || entry != "" { // The file is for another user, and the login would outlast it.
				via = via.As("", "")
			}
			if err == nil {
				data, err = withProxy(via, key, data)
			}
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
	cmd.Flags().StringVar(&entry, "credentials", "", "Get this entry of spec.credentials instead of the administrator's file")
	cmd.Flags().StringVar(&personal.name, "name", "", "Issue a personal credential for this user")
	cmd.Flags().StringVar(&personal.role, "role", "reader", "Role of a personal credential: "+strings.Join(personalRoles[key], ", "))
	cmd.Flags().DurationVar(&personal.lifetime, "lifetime", defaultLifetime, "Lifetime of a personal credential, from 1m to 2160h")
	cmd.MarkFlagsMutuallyExclusive("credentials", "name")
	return cmd
}

// clusterOrOnly returns the named cluster, or the only cluster of the namespace if the name is empty.
func (c *Call) clusterOrOnly(ctx context.Context, name string) (*v1alpha1.TalosCluster, error) {
	if name == "" {
		return c.onlyCluster(ctx, "as an argument")
	}
	return findAs[*v1alpha1.TalosCluster](ctx, c, name)
}

// getCredential reads the connection Secret, or the Secret of an entry of spec.credentials.
func (c *Call) getCredential(ctx context.Context, of *v1alpha1.TalosCluster, key credential, entry string) ([]byte, error) {
	if entry != "" {
		has := func(l v1alpha1.LimitedCredentials) bool {
			return l.Name == entry && ((key == kubeconfig && len(l.KubernetesGroups) > 0) || (key == talosconfig && len(l.TalosRoles) > 0))
		}
		if !slices.ContainsFunc(of.Spec.ForProvider.Credentials, has) {
			return nil, fmt.Errorf("%s has no credentials %q with a %s", displayName(of), entry, key)
		}
		of = of.DeepCopy()
		of.SetWriteConnectionSecretToReference(&xpv2.LocalSecretReference{Name: of.CredentialSecretName(entry)})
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
