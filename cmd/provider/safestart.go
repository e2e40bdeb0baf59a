package main

import (
	"context"
	"fmt"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// reviewTimeout is how long the provider waits for permission to watch CRDs. Crossplane's RBAC manager grants permissions within
	// seconds, but possibly after the provider has started.
	reviewTimeout = 30 * time.Second

	// reviewInterval is how often the permission is checked during that wait.
	reviewInterval = 250 * time.Millisecond
)

// canWatchCRDs reports whether the provider may watch CustomResourceDefinitions, and waits up to limit for that permission. Crossplane
// grants it to providers with the safe-start capability, whose CRDs may not exist yet. Without the wait, a provider that starts before it
// has its permissions would start controllers for missing CRDs and fail.
func canWatchCRDs(ctx context.Context, c client.Client, limit time.Duration) (bool, error) {
	responded := false
	err := wait.PollUntilContextTimeout(ctx, reviewInterval, limit, true, func(ctx context.Context) (allowed bool, err error) {
		allowed, err = reviewWatch(ctx, c)
		responded = responded || err == nil
		return allowed, err
	})
	if err == nil {
		return true, nil
	}
	if responded && wait.Interrupted(err) && ctx.Err() == nil {
		return false, nil
	}
	return false, fmt.Errorf("cannot check the permission to watch CustomResourceDefinitions: %w", err)
}

// reviewWatch checks once whether the provider may get, list and watch CRDs.
func reviewWatch(ctx context.Context, c client.Client) (bool, error) {
	for _, verb := range []string{"get", "list", "watch"} {
		r := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
			ResourceAttributes: &authorizationv1.ResourceAttributes{
				Group: "apiextensions.k8s.io", Resource: "customresourcedefinitions", Verb: verb,
			},
		}}
		if err := c.Create(ctx, r); err != nil || !r.Status.Allowed {
			return false, err
		}
	}
	return true, nil
}
