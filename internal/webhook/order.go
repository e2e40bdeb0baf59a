package webhook

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/survey"
)

// checkOrder refuses a new predecessor that waits for the cluster. The controller finds a cycle whose clusters are created together.
func checkOrder(ctx context.Context, r client.Reader, cluster client.ObjectKey, before, after *v1alpha1.Predecessor) error {
	if after.Key(cluster.Namespace) == before.Key(cluster.Namespace) {
		return nil
	}
	hasCycle, err := survey.HasCycle(ctx, r, cluster, after)
	if hasCycle {
		return fmt.Errorf("rollout.after forms a cycle: %s would wait for itself through %s. Choose another predecessor",
			cluster.Name, after.Cluster)
	}
	return err
}
