package probe

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/maesh/provider-ichor/internal/talos"
)

// AskTalos asks each of these machines with the talosconfig of a connection Secret, over connections of its own: those that were open
// before would stay.
func AskTalos(ctx context.Context, credentials map[string][]byte, addresses ...string) error {
	c, err := talos.ParseTalosconfig(credentials["talosconfig"])
	if err != nil {
		return err
	}
	pool := talos.NewPool(talos.Options{})
	defer pool.Close()
	for _, address := range addresses {
		if _, err := pool.Machine(address, c).System(ctx); err != nil {
			return fmt.Errorf("%s is unreachable: %w", address, err)
		}
	}
	return nil
}

// AskKubernetes lists the Nodes with the kubeconfig of a connection Secret: where that leads to, or at another address of the same API.
func AskKubernetes(ctx context.Context, credentials map[string][]byte, at string) error {
	cfg, err := clientcmd.RESTConfigFromKubeConfig(credentials["kubeconfig"])
	if err != nil {
		return fmt.Errorf("cannot read the kubeconfig of the connection Secret: %w", err)
	}
	if at != "" {
		cfg.Host = "https://" + at
	}
	k, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return err
	}
	_, err = k.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	return err
}

// Answers are what somebody got who asked again and again.
type Answers struct {
	// Asked is how often.
	Asked int

	missed, silent error
}

// Note one answer.
func (a *Answers) Note(err error) {
	if a.Asked++; err != nil && a.missed != nil && a.silent == nil {
		a.silent = fmt.Errorf("two consecutive client requests failed: %w", err)
	}
	a.missed = err
}

// Err is not nil if there was none twice in a row.
func (a *Answers) Err() error { return a.silent }
