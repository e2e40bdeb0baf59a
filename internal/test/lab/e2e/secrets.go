package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/maesh/provider-ichor/internal/test/lab/crossplane"
)

// noSecrets looks for the cluster's secrets in every object of the management cluster, in the logs of core and packages, and in
// what packages tell Prometheus.
func (e *E2E) noSecrets(ctx context.Context) error {
	if err := e.secrets.LearnAll(ctx, e.kube, namespace); err != nil {
		return err
	}
	objects, kinds, err := e.secrets.Scan(ctx, e.lab.Config(), mayHoldSecrets)
	if err != nil {
		return err
	}
	logs, err := filepath.Glob(filepath.Join(e.lab.Dir, "crossplane", "*.log"))
	if err != nil || len(logs) < 4 { // Core, its RBAC manager, the provider and the function.
		return fmt.Errorf("found %d logs, want 4 or more: %w", len(logs), err)
	}
	if err := e.secrets.ScanLogs(logs...); err != nil {
		return err
	}
	for _, name := range []string{providerPackage, functionPackage} {
		text, err := e.metrics(ctx, name)
		if err != nil {
			return err
		}
		if secret := e.secrets.Find(text); secret != "" {
			return fmt.Errorf("the metrics of %s contain %s", name, secret)
		}
	}
	e.sayf("        searched for %d secrets in %d objects of %d kinds, %d logs and all metrics\n", len(e.secrets), objects, kinds, len(logs))
	return nil
}

// metrics returns the Prometheus metrics of the named package.
func (e *E2E) metrics(ctx context.Context, name string) (string, error) {
	pod, err := e.crossplane.Address(name)
	if err != nil {
		return "", err
	}
	return scrape(ctx, name, pod.String()+metricsPort)
}

// scrape returns the Prometheus metrics at an address.
func scrape(ctx context.Context, who, address string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return "", fmt.Errorf("cannot query the metrics of %s: %w", who, err)
	}
	answer, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", fmt.Errorf("cannot query the metrics of %s: %w", who, err)
	}
	text, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		return "", fmt.Errorf("cannot read the metrics of %s: %w", who, err)
	}
	if answer.StatusCode != http.StatusOK || len(text) == 0 {
		return "", fmt.Errorf("%s returned status %d and %d bytes of metrics", who, answer.StatusCode, len(text))
	}
	return string(text), nil
}

// mayHoldSecrets is true for Secrets where a cluster's owner looks for them, and where core keeps those of an XTalosTopology.
func mayHoldSecrets(kind schema.GroupVersionResource, o *unstructured.Unstructured) bool {
	return kind.Group == "" && kind.Resource == "secrets" && (o.GetNamespace() == namespace || o.GetNamespace() == crossplane.Namespace)
}
