package main

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/maesh/provider-ichor/internal/kube/shard"
)

const (
	leaderLease = "crossplane-leader-election-provider-ichor"
	// heartbeatInterval applies only without leader election.
	heartbeatInterval = 5 * time.Second
	podNamespaceFile  = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
)

// setupHeartbeat returns the Lease that shows ichorctl that this process is running, as namespace/name. That is the Lease which the process
// renews anyway, if there is one. A process without a namespace has no heartbeat.
func setupHeartbeat(mgr ctrl.Manager, f *options, watched shard.Shard) (string, error) {
	own, _ := os.ReadFile(podNamespaceFile) // It exists only in a pod.
	namespace := cmp.Or(f.namespace, strings.TrimSpace(string(own)))
	switch {
	case namespace == "":
		return "", nil
	case f.ring != "":
		replica, err := os.Hostname()
		return namespace + "/" + replica, err
	case f.leaderElection:
		return namespace + "/" + leaderLease + watched.Suffix(), nil
	}
	name := "provider-ichor-heartbeat" + watched.Suffix()
	renew := func(ctx context.Context) {
		lease := &coordinationv1.Lease{Namespace: namespace, Name: name}
		_, _ = controllerutil.CreateOrUpdate(ctx, mgr.GetClient(), lease, func() error { // After a failure, ichorctl reports the outdated Lease.
			lease.Spec.HolderIdentity, lease.Spec.RenewTime = &name, new(metav1.NowMicro())
			return nil
		})
	}
	return namespace + "/" + name, mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		wait.UntilWithContext(ctx, renew, heartbeatInterval)
		return nil
	}))
}
