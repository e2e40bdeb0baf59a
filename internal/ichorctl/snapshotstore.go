package ichorctl

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/snapshotstore"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// A clusterStore is the folder of one cluster in a snapshot store.
type clusterStore struct {
	*snapshotstore.Repository

	// clusterID is empty if neither a file nor the management cluster has supplied it.
	clusterID string
}

// openSnapshots opens the folder of a cluster in the store of --from, or else in the store that the management cluster specifies.
func (c *Call) openSnapshots(ctx context.Context, f snapshotFlags, name string) (clusterStore, error) {
	ns, err := c.manifestNamespace()
	if err != nil {
		return clusterStore{}, err
	}
	of := &v1alpha1.TalosCluster{Namespace: ns, Name: name}
	if ns, name, isQualified := strings.Cut(name, "/"); isQualified {
		of.Namespace, of.Name = ns, name
	}
	var store snapshotstore.Store
	if f.from != "" {
		store, err = openStore(f.from)
	} else if store, err = c.findStore(ctx, of); err != nil {
		err = fmt.Errorf("cannot find the snapshot store through the management cluster: %w. Specify the store with --from", err)
	}
	if err != nil {
		return clusterStore{}, err
	}
	keys, id, err := c.snapshotKeys(ctx, f, of)
	return clusterStore{snapshotstore.NewRepository(store, path.Join(of.Namespace, of.Name), keys), id}, err
}

// findStore reads a TalosCluster, and opens the store of its provider config. Before a rebuild, there is only the default provider config.
func (c *Call) findStore(ctx context.Context, of *v1alpha1.TalosCluster) (snapshotstore.Store, error) {
	kube, err := c.open()
	if err != nil {
		return nil, err
	}
	if err := kube.Get(ctx, client.ObjectKeyFromObject(of), of); client.IgnoreNotFound(err) != nil {
		return nil, wrapForbidden(err, "get", cluster, of.Namespace)
	}
	store, settings, err := c.connector(kube).SnapshotStore(ctx, of)
	if err != nil || settings.Directory == "" {
		return store, err
	}
	if _, err := os.Stat(filepath.Join(settings.Directory, of.Namespace, of.Name)); err != nil {
		return nil, fmt.Errorf("the store is the directory %s of the provider's pod, and this machine does not have it", settings.Directory)
	}
	return store, nil
}

// snapshotKeys returns the keys in the files of the flags, and the cluster ID. Without --secrets, it uses the PKI of an existing cluster.
func (c *Call) snapshotKeys(ctx context.Context, f snapshotFlags, of *v1alpha1.TalosCluster) (snapshotstore.Keys, string, error) {
	identities, err := readIdentities(f.identity)
	if err != nil {
		return snapshotstore.Keys{}, "", err
	}
	keys, err := snapshotstore.ParseKeys(nil, string(identities))
	var bundle *pki.Bundle
	switch id := meta.GetExternalName(of); {
	case err != nil:
	case f.secrets != "":
		bundle, err = readBundle(f.secrets, f.identity)
	case id != "" && f.file != "":
		bundle, _, err = c.connector(c.kube).PKI(ctx, of)
	default:
		return keys, id, nil
	}
	if err != nil {
		return keys, "", err
	}
	keys, err = keys.WithBundle(bundle)
	return keys, bundle.ClusterID(), err
}

func openStore(from string) (snapshotstore.Store, error) {
	if strings.Contains(from, "://") {
		return openBucket(from)
	}
	if _, err := os.Stat(from); err != nil {
		return nil, fmt.Errorf("cannot open the snapshot directory: %w", err)
	}
	return snapshotstore.Directory(from), nil
}

func openBucket(from string) (*snapshotstore.Bucket, error) {
	u, err := url.Parse(from)
	if err != nil || (u.Scheme != "https" && u.Scheme != "http") || u.User != nil || strings.Trim(u.Path, "/") == "" {
		return nil, errors.New("invalid --from: use https://<endpoint>/<bucket>/<prefix>, without credentials")
	}
	o := snapshotstore.BucketOptions{
		Endpoint: u.Scheme + "://" + u.Host, Region: os.Getenv("AWS_REGION"), AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: os.Getenv("AWS_SESSION_TOKEN"),
	}
	if o.Bucket, o.Prefix, _ = strings.Cut(u.Path[1:], "/"); o.AccessKey == "" || o.SecretKey == "" {
		return nil, errors.New("cannot open the bucket: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if file := os.Getenv("AWS_CA_BUNDLE"); file != "" {
		if o.CA, err = readFile(file); err != nil {
			return nil, fmt.Errorf("cannot read AWS_CA_BUNDLE: %w", err)
		}
	}
	return snapshotstore.NewBucket(o)
}
