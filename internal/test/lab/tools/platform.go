package tools

// The third-party packages that examples/platform uses.
var (
	// ProviderKubernetes applies manifests to another cluster. Its directory has an entry point for the lab.
	ProviderKubernetes = Tool{
		Name:       "provider-kubernetes",
		Dir:        "hack/tools/provider-kubernetes",
		Package:    ".",
		Module:     "github.com/crossplane-contrib/provider-kubernetes",
		QuickBuild: true,
		Size:       "about 3 minutes",
	}

	// PatchAndTransform is the composition function that renders resources from templates and patches.
	PatchAndTransform = Tool{
		Name:       "function-patch-and-transform",
		Dir:        "hack/tools/function-patch-and-transform",
		Package:    "github.com/crossplane-contrib/function-patch-and-transform",
		Module:     "github.com/crossplane-contrib/function-patch-and-transform",
		QuickBuild: true,
		Size:       "about 2 minutes",
	}
)
