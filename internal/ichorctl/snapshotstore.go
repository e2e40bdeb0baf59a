package ichorctl

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/maesh/provider-ichor/internal/snapshotstore"
)

// openSnapshots opens the folder of a cluster in a bucket or a directory. identity is the path of an age key file, or empty.
func (c *Call) openSnapshots(from, cluster, identity string) (*snapshotstore.Repository, error) {
	ns, err := c.manifestNamespace()
	if err != nil {
		return nil, err
	}
	var identities []byte
	if identity != "" {
		if identities, err = readFile(identity); err != nil {
			return nil, fmt.Errorf("cannot read the age key: %w", err)
		}
	}
	keys, err := snapshotstore.ParseKeys(nil, string(identities))
	if err != nil {
		return nil, err
	}
	store, err := openStore(from)
	if !strings.Contains(cluster, "/") {
		cluster = path.Join(ns, cluster)
	}
	return snapshotstore.NewRepository(store, cluster, keys), err
}

func openStore(from string) (snapshotstore.Store, error) {
	switch {
	case from == "":
		return nil, errors.New("specify the snapshot store with --from")
	case strings.Contains(from, "://"):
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
