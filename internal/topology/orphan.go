package topology

import (
	"slices"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// policiesOf returns the management policies of an object, and false if its kind has none.
func policiesOf(object map[string]any) ([]string, bool) {
	policies, has, _ := unstructured.NestedStringSlice(object, "spec", "managementPolicies")
	return policies, has
}

func isDeletingPolicy(policy string) bool {
	return policy == string(xpv2.ManagementActionAll) || policy == string(xpv2.ManagementActionDelete)
}

// isOrphaned reports whether deleting an object leaves its external resource unchanged.
func isOrphaned(object map[string]any) bool {
	policies, has := policiesOf(object)
	return has && !slices.ContainsFunc(policies, isDeletingPolicy)
}

// orphan removes Delete from the management policies of a desired object, if the observed object has such policies.
func orphan(desired *unstructured.Unstructured, observed map[string]any) error {
	policies, has := policiesOf(observed)
	if !has {
		return nil
	}
	if slices.Contains(policies, string(xpv2.ManagementActionAll)) {
		policies = []string{"Observe", "Create", "Update", "LateInitialize"}
	}
	return unstructured.SetNestedStringSlice(desired.Object, slices.DeleteFunc(policies, isDeletingPolicy), "spec", "managementPolicies")
}
