package ichorctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/agefile"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/ichorctl/workstation"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// localFlags holds the flags that up and recover share.
type localFlags struct {
	files                         []string
	secrets, identity, kubeconfig string
	yes                           bool
	timeout, settle               time.Duration
}

func (f *localFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringSliceVarP(&f.files, "filename", "f", nil, "YAML or JSON files, or directories; use - for standard input")
	flags.StringVar(&f.secrets, "secrets", "", "File with the keys of the cluster (default: <cluster>-secrets.yaml)")
	flags.StringVar(&f.identity, "identity", "", "File with the age key that decrypts the file of --secrets")
	flags.StringVarP(&f.kubeconfig, "output", "o", "", "File for the kubeconfig (default: <cluster>.kubeconfig)")
	flags.BoolVarP(&f.yes, "yes", "y", false, "Skip the confirmation")
	flags.DurationVar(&f.timeout, "timeout", time.Hour, "Maximum time to wait; 0 has no limit")
	flags.DurationVar(&f.settle, "settle", 30*time.Second, "How long a continued run waits for a bootstrap that it may already have requested")
}

// A localCluster is a cluster that files on the workstation describe.
type localCluster struct {
	workstation.Options

	flags     localFlags
	manifests *preview.Files
	// keysSource describes where the keys are stored.
	keysSource string
}

// loadLocal reads and validates the files of one cluster, and its keys. If the keys do not exist, it generates them in memory.
func (c *Call) loadLocal(ctx context.Context, f localFlags, only []string) (*localCluster, error) {
	if len(f.files) == 0 {
		return nil, errors.New("specify the manifests with -f")
	}
	files, key, err := c.loadOneCluster(ctx, f.files, only)
	if err != nil {
		return nil, err
	}
	f.secrets, f.kubeconfig = cmp.Or(f.secrets, key.Name+"-secrets.yaml"), cmp.Or(f.kubeconfig, key.Name+".kubeconfig")
	l := &localCluster{flags: f, manifests: files, Via: c.via, Log: c.newLog(), Clock: c.Clock, Settle: f.settle}
	if l.Objects, err = files.Settings(); err != nil {
		return nil, err
	}
	if l.Cluster = files.Previous(key).Cluster; l.Cluster.Spec.ForProvider.Site != "" {
		return nil, errors.New("a cluster that manages itself reaches its machines directly. Remove its site, and use --proxy for this command")
	}
	if err := l.loadKeys(files.FormVersion(key)); err != nil {
		return nil, err
	}
	r, err := files.Render(ctx, key, l.Bundle)
	if err != nil {
		return nil, err
	}
	for _, warning := range slices.Concat(r.Warnings, files.Skipped()) {
		fmt.Fprintln(c.Err, "warning:", warning)
	}
	l.Cluster = r.Cluster
	for _, m := range r.Machines {
		if m.Spec.ForProvider.Approved {
			l.Machines = append(l.Machines, m.DeepCopy())
		}
	}
	return l, l.checkKubeconfig()
}

// loadKeys prefers the Secret of secretsRef, because the provider compares its keys with that Secret.
func (l *localCluster) loadKeys(talosVersion string) (err error) {
	l.keysSource = l.flags.secrets
	l.Bundle, err = readBundle(l.flags.secrets, l.flags.identity)
	_, statErr := os.Lstat(l.flags.secrets)
	ref := l.Cluster.Spec.ForProvider.SecretsRef
	switch source, key := l.keysSecret(); {
	case err != nil && !errors.Is(statErr, fs.ErrNotExist):
		return err
	case source != nil:
		l.keysSource = "the Secret " + source.Name + " in the files"
		l.Bundle, err = keysIn(source, key, l.Bundle)
	case err != nil && ref != nil && l.manifests.HasSecret(client.ObjectKey{Namespace: l.Cluster.GetNamespace(), Name: ref.Name}):
		return fmt.Errorf("the keys in the Secret %s are encrypted. Decrypt that file, or specify the same keys with --secrets", ref.Name)
	case err != nil:
		l.HasNewKeys = true
		l.Bundle, err = pki.NewBundle(l.Cluster.DesiredVersions().Talos)
	}
	if err != nil {
		return err
	}
	endpoints := l.Bundle.Endpoints()
	if endpoint := l.Cluster.Spec.ForProvider.Endpoint; !slices.Contains(endpoints, endpoint) {
		if len(endpoints) > 0 {
			l.OtherEndpoint = endpoints[len(endpoints)-1]
		}
		endpoints = append(slices.Clone(endpoints), endpoint)
	}
	l.Bundle = l.Bundle.WithHistory(cmp.Or(l.Bundle.Contract(), talosVersion), endpoints...)
	return nil
}

// keysSecret returns the Secret that secretsRef names, or nil if the files lack it, and the key of the bundle.
func (l *localCluster) keysSecret() (*corev1.Secret, string) {
	ref := cmp.Or(l.Cluster.Spec.ForProvider.SecretsRef, &v1alpha1.SecretsBundleReference{})
	key := cmp.Or(ref.Key, connect.PKISecretKey)
	for _, o := range l.Objects {
		if s, ok := o.(*corev1.Secret); ok && s.Name == ref.Name && s.Namespace == l.Cluster.GetNamespace() {
			return s, key
		}
	}
	return nil, key
}

// keysIn returns the bundle in a Secret. saved is the bundle in the file of --secrets, or nil.
func keysIn(s *corev1.Secret, key string, saved *pki.Bundle) (*pki.Bundle, error) {
	data, err := agefile.Decrypt(s.Data[key], s.Data[connect.IdentityKey])
	if err != nil {
		return nil, fmt.Errorf("cannot read the key %s of the Secret %s: %w", key, s.Name, err)
	}
	bundle, err := pki.ParseBundle(data)
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read the key %s of the Secret %s: %w", key, s.Name, err)
	case saved == nil:
		return bundle, nil
	case saved.ClusterID() != bundle.ClusterID():
		return nil, fmt.Errorf("the Secret %s and the file of --secrets have the keys of different clusters. Remove the wrong one", s.Name)
	}
	return saved, nil // It has the CAs after a rotation.
}

// checkKubeconfig refuses to replace a file that gives access to another cluster.
func (l *localCluster) checkKubeconfig() error {
	config, err := clientcmd.LoadFromFile(l.flags.kubeconfig)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && len(config.Clusters) == 1 {
		for _, c := range config.Clusters {
			if bytes.Contains(c.CertificateAuthorityData, bytes.TrimSpace(l.Bundle.K8sCA())) {
				return nil
			}
		}
	}
	if l.HasNewKeys {
		return fmt.Errorf("%s exists, but %s does not. If this cluster exists, specify its keys with --secrets. Otherwise move the "+
			"kubeconfig away", l.flags.kubeconfig, l.flags.secrets)
	}
	return fmt.Errorf("%s exists, and does not match the keys in %s. Check --secrets, or name another file with -o",
		l.flags.kubeconfig, l.keysSource)
}

// confirmLocal asks before the first change.
func (c *Call) confirmLocal(ctx context.Context, l *localCluster, plan []string) error {
	return c.confirmPlan(ctx, l.Cluster.GetName(), plan, l.flags.yes, "This cannot be undone. Continue?")
}

func (c *Call) writeKubeconfig(l *localCluster, data []byte) error {
	data, err := withProxy(c.via, kubeconfig, data)
	if err != nil {
		return err
	}
	return replacePrivateFile(l.flags.kubeconfig, data)
}

// useCluster writes a kubeconfig that is valid for a day, and makes its cluster the management cluster of this call.
func (c *Call) useCluster(l *localCluster) error {
	data, err := l.Bundle.Kubeconfig(l.Cluster.GetName(), l.Cluster.Spec.ForProvider.Endpoint, connect.CredentialsTTL, c.Clock.Now())
	if err == nil {
		err = c.writeKubeconfig(l, data)
	}
	if err != nil {
		return err
	}
	cacheDir := c.flags.CacheDir
	c.flags, c.kube, c.all = genericclioptions.NewConfigFlags(true).WithWrapConfigFn(c.overRoute), nil, false
	c.flags.KubeConfig, c.flags.Namespace, c.flags.CacheDir = &l.flags.kubeconfig, new(l.Cluster.GetNamespace()), cacheDir
	_, err = c.open()
	return err
}

// finishLocal replaces the kubeconfig with the provider's, which lasts longer and can be revoked, and prints the files to keep.
func (c *Call) finishLocal(ctx context.Context, l *localCluster) error {
	of, err := c.clusterOrOnly(ctx, l.Cluster.GetName())
	if err != nil {
		return err
	}
	if data, err := c.getCredential(ctx, of, kubeconfig, ""); err == nil { // Without a connection Secret, the first one stays.
		if err := c.writeKubeconfig(l, data); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.Out, "\n%s manages itself. To use it, run:\n\n  export KUBECONFIG=%s\n\n"+
		"Keep %s safe, outside of the cluster. It gives full access, and no restore works without it.\n",
		l.Cluster.GetName(), shellWord(l.flags.kubeconfig), l.keysSource)
	return nil
}
