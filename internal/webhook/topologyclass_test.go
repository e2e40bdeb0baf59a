package webhook

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/validation"
)

// classTopology returns a topology with three control plane nodes from the class that is named after the namespace. changes is YAML that
// is merged into the spec, with CLASS for the name of that class.
func classTopology(t *testing.T, namespace, name, changes string) *unstructured.Unstructured {
	t.Helper()
	spec := expand(t, fmt.Sprintf("controlPlanes: {count: 3, from: {class: %s}}", namespace))
	u := &unstructured.Unstructured{Object: map[string]any{"spec": merged(spec, expand(t, strings.ReplaceAll(changes, "CLASS", namespace)))}}
	u.SetGroupVersionKind(topology.SchemeGroupVersion.WithKind(topology.KindTopology))
	u.SetNamespace(namespace)
	u.SetName(name)
	return u
}

func withVersionsAndParameters(s *v1alpha1.TalosMachineClassSpec) {
	s.Versions = &v1alpha1.ClusterVersions{Talos: "v1.13.9", Kubernetes: "v1.35.4"}
	s.Parameters = []v1alpha1.ClassParameter{
		{Name: "cpus", Type: v1alpha1.ParameterInteger, Default: new(intstr.FromInt32(2)), Maximum: ptr.To[int32](8)},
		{Name: "size", Type: v1alpha1.ParameterString, Default: new(intstr.FromString("small"))},
	}
	s.VM.Template.Raw = []byte(`{"apiVersion":"example.org/v1","kind":"VM","spec":{"disk":"${{'small': 10}[params.size]}"}}`)
}

func TestTopologyWithClass(t *testing.T) {
	ns := newNamespace(t)
	named := func(suffix string, change func(*v1alpha1.TalosMachineClassSpec)) client.Object {
		c := newClass(ns, change)
		c.Name += suffix
		return c
	}
	create(t, named("", withVersionsAndParameters), named("-unapproved", unapprovedClass), newCluster(ns, "existing", 3),
		named("-foreign", func(s *v1alpha1.TalosMachineClassSpec) { s.Namespaces = []string{"other"} }),
		named("-agent", func(s *v1alpha1.TalosMachineClassSpec) { s.Extensions = []string{"qemu-guest-agent"} }),
		named("-patch", func(s *v1alpha1.TalosMachineClassSpec) {
			s.ConfigPatches = []v1alpha1.ClassPatch{{Inline: "machine: {unknown: 1}"}}
		}),
		named("-mac", func(s *v1alpha1.TalosMachineClassSpec) { s.VM.HardwareAddress = "object.status.mac" }))
	warned := &warnings{}
	config := rest.CopyConfig(hook.config)
	config.WarningHandler = warned
	c, err := client.New(config, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pool := func(fields string) string { return "pools: [{name: workers, replicas: 1, " + fields + "}]" }
	longest := strings.Repeat("a", 50)
	const (
		badPatch = `configPatches: [{inline: "machine: {unknown: 1}"}]`
		macPatch = `configPatches: [{substitute: true, inline: "machine: {env: {A: '${hardwareAddress}'}}"}]`
		// oldPatch is valid only for a cluster that was created with Talos v1.13 or earlier.
		oldPatch = `configPatches: [{inline: "cluster: {network: {cni: {name: none}}}"}]`
	)
	for name, tc := range map[string]struct{ name, spec, denied, warning string }{
		"OnlyCountAndClass": {spec: "{}"},
		"Pool":              {spec: pool("from: {class: CLASS, parameters: {cpus: 8}}, repair: {after: 10m}")},
		"MissingClass":      {spec: "controlPlanes: {from: {class: missing}}", warning: `"missing" does not exist`},
		"UnapprovedClass":   {spec: pool("from: {class: CLASS-unapproved, parameters: {a: 1}}"), warning: "is not approved"},
		"OtherNamespace":    {spec: pool("from: {class: CLASS-foreign}"), denied: "does not allow namespace"},

		"UndeclaredParameter": {spec: pool("from: {class: CLASS, parameters: {image: a}}"), denied: `"image" is not declared`},
		"ParameterOutOfRange": {spec: "controlPlanes: {from: {parameters: {cpus: 9}}}", denied: "must be at most 8"},
		"TemplateFails":       {spec: pool("from: {class: CLASS, parameters: {size: huge}}"), denied: "cannot render spec.vm.template"},

		"AtMaximum":    {spec: "pools: [{name: a, replicas: 7, from: {class: CLASS}}]"},
		"AboveMaximum": {spec: "pools: [{name: a, replicas: 8, from: {class: CLASS}}]", denied: "needs 11 VMs"},
		"ListedMachineNeedsNoVM": {
			spec: "pools: [{name: a, replicas: 8, from: {class: CLASS}, install: {disk: /dev/sda}, machines: [{name: m, address: 192.0.2.1}]}]",
		},

		"NoVersions":          {spec: "controlPlanes: {from: {class: CLASS-mac}}", denied: "spec.versions must be set"},
		"VersionsOfCluster":   {name: "existing", spec: "controlPlanes: {from: {class: CLASS-mac}}"},
		"VersionsOfClass":     {spec: oldPatch},
		"VersionsOfTopology":  {spec: "{versions: {talos: v1.14.1, kubernetes: v1.35.4}, " + oldPatch + "}", denied: "configPatches[0]"},
		"VersionsUnknown":     {spec: "{controlPlanes: {from: {class: missing}}, " + oldPatch + "}", warning: "does not exist"},
		"ControlPlanePatch":   {spec: "controlPlanes: {" + badPatch + "}", denied: `machine "cp-1"`},
		"PoolPatch":           {spec: pool("from: {class: CLASS}, " + badPatch), denied: `machine "workers-1"`},
		"PatchWithoutClass":   {spec: pool("from: {class: missing}, " + badPatch), denied: `machine "workers-1"`, warning: "does not exist"},
		"ClassPatch":          {spec: pool("from: {class: CLASS-patch}"), denied: "a patch of TalosMachineClass"},
		"MoreExtensions":      {spec: pool("from: {class: CLASS-agent}, installer: {extensions: [iscsi-tools]}")},
		"ImageForExtensions":  {spec: pool("from: {class: CLASS-agent}, installer: {image: 'example.org/a:v1'}"), denied: "requires extensions"},
		"PoolSetting":         {spec: pool("from: {class: CLASS}, drain: {afterTimeout: Never}"), denied: "drain.afterTimeout"},
		"HardwareAddress":     {spec: pool("from: {class: CLASS-mac}, " + macPatch)},
		"NoHardwareAddress":   {spec: pool("from: {class: CLASS}, " + macPatch), denied: "hardwareAddress"},
		"PoolNamedCP":         {spec: "pools: [{name: cp, replicas: 1, from: {class: CLASS}}]", denied: "Rename the pool"},
		"LongestName":         {name: longest, spec: "pools: [{name: abcdefgh, replicas: 1, from: {class: CLASS}}]"},
		"NameTooLong":         {name: longest, spec: "pools: [{name: abcdefghi, replicas: 1, from: {class: CLASS}}]", denied: "63"},
		"RepairAfterZero":     {spec: pool("from: {class: CLASS}, repair: {after: 0m}"), denied: "repair.after"},
		"RepairWithoutClass":  {spec: pool("from: {inventory: a}, install: {disk: /dev/sda}, repair: {after: 1m}"), denied: "repair requires"},
		"ClassAndInventory":   {spec: pool("from: {class: CLASS, inventory: a}"), denied: "exactly one of inventory"},
		"ClassAndSelector":    {spec: pool("from: {class: CLASS, selector: {}}"), denied: "from.selector requires"},
		"NoMachinesAndNoFrom": {spec: "controlPlanes: {from: null}", denied: "controlPlanes needs machines"},
	} {
		t.Run(name, func(t *testing.T) {
			warned.texts = nil
			err := c.Create(t.Context(), classTopology(t, ns, cmp.Or(tc.name, "prod"), tc.spec), client.DryRunAll)
			if tc.denied == "" {
				expectAdmitted(t, err)
			} else {
				expectRefusal(t, err, tc.denied)
			}
			if got := strings.Join(warned.texts, "\n"); (got == "") != (tc.warning == "") || !strings.Contains(got, tc.warning) {
				t.Errorf("warnings: got %q, want %q", got, tc.warning)
			}
		})
	}
}

// TestTopologyStaysEditableAfterClassChange checks that a stricter class blocks only the edits that add a problem.
func TestTopologyStaysEditableAfterClassChange(t *testing.T) {
	ns := newNamespace(t)
	o := classTopology(t, ns, "prod", "pools: [{name: a, replicas: 7, from: {class: CLASS, parameters: {cpus: 8}}}]")
	create(t, newClass(ns, withVersionsAndParameters), o)
	edit := func(replicas, cpus int) error {
		return api.Patch(t.Context(), o.DeepCopy(), merge(`{"spec":{"certSANs":["example.org"],"pools":[{"name":"a","replicas":%d,`+
			`"from":{"class":%q,"parameters":{"cpus":%d}}}]}}`, replicas, ns, cpus), client.DryRunAll)
	}
	for _, stricter := range []string{
		`{"maxMachines":1}`,
		`{"parameters":[{"name":"cpus","type":"integer","default":2,"maximum":4},{"name":"size","type":"string","default":"small"}]}`,
		`{"versions":null}`,
		`{"namespaces":["other"]}`,
	} {
		expectAdmitted(t, api.Patch(t.Context(), newClass(ns), merge(`{"spec":%s}`, stricter)))
		expectAdmitted(t, edit(7, 8))
		expectAdmitted(t, edit(2, 8))
		expectRefusal(t, edit(8, 8), "needs 11 VMs")
		if !strings.Contains(stricter, "namespaces") {
			expectRefusal(t, edit(7, 9), `"cpus" is 9`)
		}
	}
}

// TestTopologyVersionsCanBeOmittedLater checks that removing spec.versions is not treated as a version change.
func TestTopologyVersionsCanBeOmittedLater(t *testing.T) {
	ns := newNamespace(t)
	o, c := classTopology(t, ns, "prod", "versions: {talos: v1.13.9, kubernetes: v1.35.4}"), newCluster(ns, "prod", 3)
	create(t, newClass(ns), o, c)
	expectAdmitted(t, api.Status().Patch(t.Context(), c, merge(`{"status":{"atProvider":{"bootstrappedBy":"a"}}}`)))
	expectAdmitted(t, api.Patch(t.Context(), o, merge(`{"spec":{"versions":null}}`)))
	expectRefusal(
		t,
		api.Patch(t.Context(), o, merge(`{"spec":{"versions":{"talos":"v1.13.9","kubernetes":"v1.33.0"}}}`)),
		"versions.kubernetes",
	)
}

// TestTopologyKeepsTheNetworkOfItsCluster sets a network that came from a class. The field is immutable in both kinds, so a different
// value would block every later write to the TalosCluster.
func TestTopologyKeepsTheNetworkOfItsCluster(t *testing.T) {
	ns := newNamespace(t)
	o, c := classTopology(t, ns, "prod", "{}"), newCluster(ns, "prod", 3)
	c.Spec.ForProvider.Network = &v1alpha1.ClusterNetwork{PodCIDRs: []string{"10.200.0.0/16"}}
	create(t, newClass(ns, withVersionsAndParameters), o, c)
	const patch = `{"spec":{"network":{"podCIDRs":["10.200.0.0/16"]%s}}}`
	expectRefusal(t, api.Patch(t.Context(), o.DeepCopy(), merge(patch, `,"dnsDomain":"cluster.local"`)), "spec.network differs")
	expectAdmitted(t, api.Patch(t.Context(), o, merge(patch, "")))
}

func TestTopologyWebhookReadsClasses(t *testing.T) {
	ns := newNamespace(t)
	create(t, newClass(ns, withVersionsAndParameters))
	onlyClusters := meta.NewDefaultRESTMapper(nil)
	onlyClusters.Add(v1alpha1.TalosClusterGroupVersionKind, meta.RESTScopeNamespace)
	notActivated, err := client.New(hook.config, client.Options{Scheme: hook.scheme, Mapper: onlyClusters})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(classTopology(t, ns, "prod", "{}"))
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		reader  client.Reader
		warning string
	}{
		"ProviderRole": {reader: bind(t, ns+"-provider", "", shippedRole(t, "clusterrole"))},
		"NotActivated": {reader: notActivated, warning: "is not activated"},
		"Forbidden":    {reader: withRule(t, "", v1alpha1.Group, "talosclusters", "get"), warning: "forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			v := &topologyValidator{configs: validation.New(nil), reader: tc.reader}
			r := v.Handle(t.Context(), admission.Request{
				Operation: admissionv1.Create, Object: runtime.RawExtension{Raw: raw}})
			if got := strings.Join(r.Warnings, "\n"); !r.Allowed || (got == "") != (tc.warning == "") || !strings.Contains(got, tc.warning) {
				t.Errorf("got %v with warnings %q, want an admitted request with the warning %q", r.Result, got, tc.warning)
			}
		})
	}
}
