// Package s3 runs a real S3 service that stores its buckets in a directory. It must never be reachable from another host.
package s3

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
	"github.com/maesh/provider-ichor/internal/test/lab/tools"
)

// Who may do everything in a Service.
const (
	AccessKey = "lab"
	SecretKey = "only-for-a-lab"
)

// A Service is one that runs.
type Service struct {
	// Endpoint is its URL.
	Endpoint string

	buckets string
	process *labkube.Process
	port    *labkube.Port
}

// Start a service with one bucket. Dir keeps the bucket and the log; out gets the progress of builds.
func Start(ctx context.Context, dir, bucket string, out io.Writer) (*Service, error) {
	programs, err := tools.Ensure(ctx, out, tools.VersityGW)
	if err != nil {
		return nil, err
	}
	buckets, about := filepath.Join(dir, "buckets"), filepath.Join(dir, "about")
	for _, d := range []string{filepath.Join(buckets, bucket), about} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return nil, fmt.Errorf("cannot make a place for buckets: %w", err)
		}
	}
	port, err := labkube.ReservePort()
	if err != nil {
		return nil, err
	}
	s := &Service{Endpoint: "http://" + port.Loopback().String(), buckets: buckets, port: port}
	s.process, err = labkube.StartProcess(labkube.Command{
		Name: "s3", Path: programs[tools.VersityGW.Name], Log: filepath.Join(dir, "s3.log"),
		// A file system in memory has no attributes that could say what an object is.
		Args: []string{"--port=" + port.Loopback().String(), "--quiet", "--health=/healthz", "posix", "--sidecar=" + about, buckets},
		Env:  []string{"ROOT_ACCESS_KEY=" + AccessKey, "ROOT_SECRET_KEY=" + SecretKey},
	})
	if err != nil {
		port.Release()
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.process.AwaitOK(ctx, s.Endpoint+"/healthz"); err != nil {
		port.Release()
		return nil, err
	}
	return s, nil
}

const startTimeout = 30 * time.Second

// Objects are what a bucket has, by the last parts of their names.
func (s *Service) Objects(bucket string) (map[string][]byte, error) {
	out := map[string][]byte{}
	err := filepath.WalkDir(filepath.Join(s.buckets, bucket), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		out[e.Name()], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read bucket %s: %w", bucket, err)
	}
	return out, nil
}

// Stop the service. Its buckets stay where they are.
func (s *Service) Stop() error {
	defer s.port.Release()
	return s.process.Stop()
}
