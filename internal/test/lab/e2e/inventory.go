package e2e

import (
	"context"
	"errors"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
)

const inventory = `
apiVersion: ichor.maesh.dev/v1alpha1
kind: TalosInventory
metadata: {name: rack, namespace: ` + namespace + `}
spec: {machines: [{name: m-1, address: ` + spare + `, approved: true}]}
`

// scales a pool that takes its machines from an inventory up and down again, by the number alone.
func (e *E2E) scales(ctx context.Context) error {
	if err := e.apply(ctx, inventory); err != nil {
		return err
	}
	pools := e.claim.Spec.Pools
	pool := topology.Pool{Name: "rack", Settings: pools[0].Settings, Replicas: new(0), From: &topology.Source{Inventory: "rack"}}
	write := func(replicas int) error {
		pool.Replicas = new(replicas)
		e.claim.Spec.Pools = append(pools[:len(pools):len(pools)], pool)
		return e.write(ctx, e.claim)
	}
	if err := write(0); err != nil {
		return err
	}
	if err := write(1); err != nil {
		return err
	}
	err := e.await(ctx, "five Nodes and the claim are Ready", func(ctx context.Context) error {
		return errors.Join(e.claimReady(ctx), e.nodes(ctx, claimSecret, 5))
	})
	if err != nil {
		return err
	}
	r, err := e.begin(ctx, "rack-m-1")
	if err != nil {
		return err
	}
	if err := write(0); err != nil {
		return err
	}
	if err := e.ends(ctx, r); err != nil {
		return err
	}
	e.claim.Spec.Pools = pools
	return e.forget(ctx)
}
