package snapshotstore

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// identityTimeout limits one request for credentials.
const identityTimeout = 10 * time.Second

// A PodIdentity provides the AWS credentials of this process, and caches them until shortly before they expire.
type PodIdentity struct{ credentials *credentials.Credentials }

// NewPodIdentity returns a PodIdentity. It reads the environment and sends requests only when a bucket needs credentials.
func NewPodIdentity() *PodIdentity {
	return newPodIdentity(&http.Transport{DisableKeepAlives: true, Proxy: func(r *http.Request) (*url.URL, error) {
		if r.URL.Scheme != "https" {
			return nil, nil // Credential agents are local to the node.
		}
		return http.ProxyFromEnvironment(r)
	}})
}

func newPodIdentity(transport http.RoundTripper) *PodIdentity {
	return &PodIdentity{credentials.New(&awsChain{client: &http.Client{Transport: transport, Timeout: identityTimeout}})}
}

// An identityError reports that the pod has no usable AWS credentials.
type identityError struct{ cause error }

func (e *identityError) Error() string {
	return "cannot get the AWS credentials of the provider's pod: " + e.cause.Error()
}

// An awsChain uses the first configured source of credentials, in the order of the AWS SDKs. The chain of minio-go is not used, because it
// discards errors and continues with the next source or without credentials.
type awsChain struct {
	client  *http.Client
	current credentials.Provider
}

func (c *awsChain) IsExpired() bool { return c.current == nil || c.current.IsExpired() }

func (c *awsChain) Retrieve() (credentials.Value, error) { return c.RetrieveWithCredContext(nil) }

func (c *awsChain) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	c.current = nil
	provider, err := c.selectSource()
	if err != nil {
		return credentials.Value{}, &identityError{err}
	}
	value, err := provider.RetrieveWithCredContext(&credentials.CredContext{Client: c.client})
	if err == nil && !isComplete(value) {
		err = errors.New("the source returned no keys")
	}
	if err != nil {
		return credentials.Value{}, &identityError{err}
	}
	c.current = provider
	return value, nil
}

func (c *awsChain) selectSource() (credentials.Provider, error) {
	if env := (&credentials.EnvAWS{}); hasKeys(env) {
		return env, nil
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		return &credentials.IAM{Endpoint: os.Getenv("AWS_ENDPOINT_URL_STS")}, nil
	}
	switch file := (&credentials.FileAWSCredentials{}); {
	case hasKeys(file):
		return file, nil
	case os.Getenv("AWS_SHARED_CREDENTIALS_FILE") != "":
		return nil, errors.New("the file in AWS_SHARED_CREDENTIALS_FILE has no usable profile") // The cause may quote the file.
	case cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")) != "":
		return &credentials.IAM{}, nil
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil, errors.New("no source of credentials is configured")
	}
	return &credentials.IAM{Endpoint: strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")}, nil
}

// hasKeys reports whether a local source has credentials.
func hasKeys(p credentials.Provider) bool {
	value, err := p.RetrieveWithCredContext(nil)
	return err == nil && isComplete(value)
}

func isComplete(v credentials.Value) bool { return v.AccessKeyID != "" && v.SecretAccessKey != "" }
