package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/reasons"
	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
)

// tenant may declare clusters and machines in the namespace, and approve none.
const tenant = "tenant"

// tenantMachine is a machine that a tenant would like to have the keys of a cluster, at an address of his own.
const tenantMachine = `apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosMachine
metadata: {name: mine, namespace: ` + namespace + `}
spec:
  forProvider: {clusterRef: {name: ` + singleName + `}, role: controlplane, approved: true, address: ` + spare + `,
    install: {disk: /dev/sda}}
`

// tenantGetsNothing checks that a user with create and update permissions cannot make the provider send keys to an address of the
// user's choice. It leaves a topology that awaits approval.
func (e *E2E) tenantGetsNothing(ctx context.Context) error {
	from, err := e.lab.Fleet.LastCall(ctx)
	if err != nil {
		return err
	}
	if _, err := e.kubectl(ctx, "apply", "-f", filepath.Join("cluster", "rbac", "tenant.yaml")); err != nil {
		return err
	}
	if _, err := e.kubectl(
		ctx,
		"create",
		"rolebinding",
		tenant,
		"--clusterrole=ichor-tenant",
		"--user="+tenant,
		"--namespace="+namespace,
	); err != nil {
		return err
	}
	for _, example := range []string{"single-node-claim.yaml", "single-node.yaml"} {
		if err := e.tenantRefused(ctx, "", "apply", "-f", filepath.Join("examples", "topology", example)); err != nil {
			return err
		}
	}
	composed, err := e.awaitsApproval(ctx)
	if err != nil {
		return err
	}
	if err := e.tenantRefused(ctx, tenantMachine, "apply", "-f", "-"); err != nil {
		return err
	}
	if err := e.tenantRefused(
		ctx,
		"",
		"patch",
		"talosmachine",
		composed,
		"--type=merge",
		`--patch={"spec":{"forProvider":{"approved":true,"address":"`+spare+`"}}}`,
	); err != nil {
		return err
	}
	if err := e.tenantRefused(ctx, "", "patch", topology.KindTopology, singleName, "--type=json",
		`--patch=[{"op":"add","path":"/spec/controlPlanes/machines/0/approved","value":true}]`); err != nil {
		return err
	}
	if err := lab.Pause(ctx, 2*poll); err != nil {
		return err
	}
	return probe.Untouched(ctx, e.lab.Fleet, "", from)
}

// awaitsApproval has the tenant declare a topology that approves nothing, and returns the name of its machine once that waits.
func (e *E2E) awaitsApproval(ctx context.Context) (string, error) {
	d, err := e.example("single-node.yaml")
	if err != nil {
		return "", err
	}
	d.Spec.ControlPlanes.Machines[0].Approved = false
	text, err := yaml.Marshal(d)
	if err != nil {
		return "", fmt.Errorf("cannot write the topology: %w", err)
	}
	if _, err := e.pipe(ctx, string(text), "apply", "-f", "-", "--as="+tenant); err != nil {
		return "", err
	}
	composed := singleName + "-cp-1"
	err = e.await(ctx, "the machine awaits approval", func(ctx context.Context) error {
		m := &v1alpha1.TalosMachine{}
		if err := e.object(ctx, composed, m); err != nil {
			return err
		}
		if c := m.GetCondition("Ready"); c.Status != corev1.ConditionFalse || c.Reason != reasons.AwaitingApproval {
			return fmt.Errorf("TalosMachine %q reports %s: %s", composed, c.Reason, c.Message)
		}
		return nil
	})
	return composed, err
}

// tenantRefused wants the tenant to be told which right he lacks.
func (e *E2E) tenantRefused(ctx context.Context, stdin string, args ...string) error {
	text, err := e.pipe(ctx, stdin, slices.Concat(args, []string{"--namespace=" + namespace, "--as=" + tenant})...)
	if err == nil {
		return fmt.Errorf("the tenant's request was accepted")
	}
	return probe.ContainsAll(text, string(reasons.MayNotApprove), "approve", "talosmachines."+v1alpha1.Group, tenant)
}
