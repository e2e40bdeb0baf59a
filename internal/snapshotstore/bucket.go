package snapshotstore

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// BucketOptions specify a bucket and its credentials.
type BucketOptions struct {
	// Endpoint is an http or https URL. An empty Region is discovered.
	Endpoint, Region, Bucket string
	// Prefix is prepended to all names. Leading and trailing slashes are ignored.
	Prefix string
	// AccessKey, SecretKey and the optional SessionToken are static credentials. Surrounding whitespace is ignored.
	AccessKey, SecretKey, SessionToken string
	// Identity replaces the static credentials if it is set.
	Identity *PodIdentity
	// CA optionally holds PEM certificates that replace the system trust store.
	CA []byte
}

// A Bucket is a Store in an S3 bucket. A tenant may choose the endpoint, so its errors never quote a response.
type Bucket struct {
	bucket string
	// prefixes holds the prefix for new objects first. If the configured prefix starts with a slash, the literal prefix follows, because a
	// bucket may hold snapshots under it.
	prefixes []string
	// sendsMD5 is false for Google Cloud Storage. minio-go streams to it in one request and cannot send a checksum first.
	sendsMD5 bool

	mu     sync.Mutex
	client *minio.Client
	// fallback replaces client if the service cannot report the region. It is nil once the region is known.
	fallback *minio.Client
}

var _ Store = &Bucket{}

const (
	// partSize is the buffer of one upload, and the smallest part that S3 accepts. Ten thousand parts hold 48 GiB.
	partSize = 5 << 20
	// defaultRegion is accepted by most services that have no regions.
	defaultRegion = "us-east-1"
	// maxListed and maxKeyLength limit the memory that a listing can use.
	maxListed    = 20_000
	maxKeyLength = 1024
)

// NewBucket returns a Bucket without contacting the service.
func NewBucket(o BucketOptions) (*Bucket, error) {
	at, err := url.Parse(o.Endpoint)
	if err != nil || at.Host == "" {
		return nil, fmt.Errorf("%q is not a valid S3 endpoint URL", o.Endpoint)
	}
	options, err := o.clientOptions(at.Scheme == "https")
	if err != nil {
		return nil, err
	}
	b := &Bucket{bucket: o.Bucket, prefixes: []string{strings.Trim(o.Prefix, "/")}, sendsMD5: !s3utils.IsGoogleEndpoint(*at)}
	if strings.HasPrefix(o.Prefix, "/") {
		b.prefixes = append(b.prefixes, o.Prefix)
	}
	fallback := options
	fallback.Region = defaultRegion
	if b.client, err = minio.New(at.Host, &options); err == nil && o.Region == "" {
		b.fallback, err = minio.New(at.Host, &fallback)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot create the S3 client for %s: %w", o.Endpoint, err)
	}
	return b, nil
}

func (o BucketOptions) clientOptions(secure bool) (minio.Options, error) {
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return minio.Options{}, fmt.Errorf("cannot create the S3 transport: %w", err)
	}
	transport.Proxy = http.ProxyFromEnvironment
	if len(o.CA) > 0 && secure {
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(o.CA) {
			return minio.Options{}, errors.New("the S3 CA bundle contains no PEM certificate")
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	creds := credentials.NewStaticV4(strings.TrimSpace(o.AccessKey), strings.TrimSpace(o.SecretKey), strings.TrimSpace(o.SessionToken))
	if o.Identity != nil {
		creds = o.Identity.credentials
	}
	return minio.Options{Creds: creds, Secure: secure, Region: o.Region, Transport: boundedTransport{transport}}, nil
}

// connect returns the client, and discovers the region at the first call.
func (b *Bucket) connect(ctx context.Context) (*minio.Client, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fallback == nil {
		return b.client, nil
	}
	_, err := b.client.GetBucketLocation(ctx, b.bucket)
	if isType[*url.Error](err) || isType[*identityError](err) {
		return nil, sanitize(err) // The service has not responded.
	}
	if err != nil {
		b.client = b.fallback
	}
	b.fallback = nil
	return b.client, nil
}

// Put uploads a file in parts. The object appears only after all parts are uploaded. Each part has a checksum, which object lock
// requires.
func (b *Bucket) Put(ctx context.Context, name string, from io.Reader) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}
	options := minio.PutObjectOptions{PartSize: partSize, SendContentMd5: b.sendsMD5}
	_, err = c.PutObject(ctx, b.bucket, path.Join(b.prefixes[0], name), source{from}, -1, options)
	return sanitize(err)
}

// find returns the metadata of the object that holds a file.
func (b *Bucket) find(ctx context.Context, name string) (*minio.Client, minio.ObjectInfo, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, minio.ObjectInfo{}, err
	}
	info, err := c.StatObject(ctx, b.bucket, path.Join(b.prefixes[0], name), minio.StatObjectOptions{})
	if err = sanitize(err); !errors.Is(err, fs.ErrNotExist) || len(b.prefixes) == 1 {
		return c, info, err
	}
	info, literal := c.StatObject(ctx, b.bucket, path.Join(b.prefixes[1], name), minio.StatObjectOptions{})
	if isRejected(literal) {
		return c, info, err
	}
	return c, info, sanitize(literal)
}

// isRejected reports whether the service has no such key or does not accept it. Many services reject keys that start with a slash.
func isRejected(err error) bool {
	return slices.Contains([]int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound}, minio.ToErrorResponse(err).StatusCode)
}

// Get opens a file.
func (b *Bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	c, info, err := b.find(ctx, name) // GetObject reports a missing object only at the first read.
	if err != nil {
		return nil, err
	}
	object, err := c.GetObject(ctx, b.bucket, info.Key, minio.GetObjectOptions{})
	if err != nil {
		return nil, sanitize(err)
	}
	return download{object}, nil
}

// Size returns the size of a file.
func (b *Bucket) Size(ctx context.Context, name string) (int64, error) {
	_, info, err := b.find(ctx, name)
	return info.Size, err
}

// List returns the files of a folder.
func (b *Bucket) List(ctx context.Context, folder string) ([]string, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for i, prefix := range b.prefixes {
		for o := range c.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Prefix: path.Join(prefix, folder) + "/"}) {
			switch {
			case o.Err == nil && (len(names) == maxListed || len(o.Key) > maxKeyLength):
				return nil, fmt.Errorf("the folder has more than %d objects, or a key longer than %d bytes", maxListed, maxKeyLength)
			case o.Err == nil:
				names = append(names, path.Join(folder, path.Base(o.Key)))
			case i == 0 || !isRejected(o.Err):
				return nil, sanitize(o.Err)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), ctx.Err() // A canceled listing ends without an error.
}

// Delete removes a file.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	c, info, err := b.find(ctx, name)
	if err != nil {
		return err
	}
	return sanitize(c.RemoveObject(ctx, b.bucket, info.Key, minio.RemoveObjectOptions{}))
}
