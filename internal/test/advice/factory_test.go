package advice

import (
	"net/http/httptest"
	"strings"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	topologyv1 "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/imagefactory"
)

const factoryHost = "factory.example.org"

// allowFactory starts an Image Factory, and names it in a ClusterProviderConfig.
func (w *world) allowFactory() {
	w.factory = imagefactory.New()
	server := httptest.NewServer(w.factory)
	w.t.Cleanup(server.Close)
	config := &v1alpha1.ClusterProviderConfig{Name: "factory"}
	config.Spec.ImageFactory, config.Spec.ImageFactoryURL = factoryHost, server.URL
	w.must(w.Create(w.t.Context(), config))
}

// useFactory gives the cluster a namespaced ProviderConfig that names the factory of allowFactory.
func (w *world) useFactory() {
	w.must(w.Create(w.t.Context(), &v1alpha1.ProviderConfig{
		Namespace: namespace, Name: "own",
		Spec: v1alpha1.ProviderConfigSpec{
			Credentials: v1alpha1.ProviderCredentials{Source: xpv2.CredentialsSourceNone}, ImageFactory: factoryHost,
		},
	}))
	own := &xpv2.ProviderConfigReference{Kind: v1alpha1.ProviderConfigKind, Name: "own"}
	w.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ProviderConfigReference = own })
}

// addCustomized adds the worker w-2 with an extension, to a cluster whose namespaced ProviderConfig names a factory.
func (w *world) addCustomized() {
	w.grown(1, "cp-1", "w-1")
	w.useFactory()
	w.declare(w.AddUnconfigured("w-2"), func(m *v1alpha1.TalosMachine) {
		m.Spec.ForProvider.Installer = &v1alpha1.Installer{Extensions: &[]string{"i915"}}
	})
}

func (w *world) submitInstaller(i v1alpha1.Installer) {
	m := topologyv1.Machine{
		Installer: &i}
	w.submitMachine(m)
}

// factoryStories cover installers that are specified by their customizations.
var factoryStories = []story{
	{
		name: "FactoryNotAllowed", begin: (*world).addCustomized, told: configOf("w-2"), ends: ready("w-2"),
		ways: []follow{
			{words: "Set installer.schematic instead", do: func(w *world, _ string) {
				id := strings.Repeat("a", 64)
				w.editMachine("w-2", func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = &v1alpha1.Installer{Schematic: id} })
				w.box("w-2").Schematic = id // The fake machine does not install an image.
			}},
			{words: "have an administrator add that factory", do: func(w *world, _ string) { w.allowFactory(); w.bootPosted("w-2") }},
		},
	},
	{
		name:  "FactoryOutage",
		begin: func(w *world) { w.addCustomized(); w.allowFactory(); w.factory.SetDown(true); w.bootPosted("w-2") },
		told:  configOf("w-2"), ends: ready("w-2"),
		ways: []follow{{words: "Resumes automatically when the factory responds", do: func(w *world, _ string) { w.factory.SetDown(false) }}},
	},
	{
		name: "InstallerWithTwoForms",
		begin: func(w *world) {
			w.submitInstaller(v1alpha1.Installer{Schematic: strings.Repeat("a", 64), Extensions: &[]string{"i915"}})
		},
		told: refusal, ends: admitted,
		ways: []follow{{words: "set exactly one of these", do: func(w *world, _ string) {
			w.submitInstaller(v1alpha1.Installer{Extensions: &[]string{"i915"}})
		}}},
	},
}

// bootPosted makes a machine report the posted schematic after its first configuration.
func (w *world) bootPosted(name string) {
	once(w.box(name), "ApplyConfig", func(b *box) { b.Schematic = w.factory.Posted()[0].ID })
}
