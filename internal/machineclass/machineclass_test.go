package machineclass

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

const baseClass = `
metadata: {name: small}
spec:
  approved: true
  namespaces: [team]
  parameters:
    - {name: cpus, type: integer, default: 2, minimum: 1, maximum: 8}
    - {name: zone, type: string, default: a, enum: [a, b]}
    - {name: tag, type: string, default: none}
    - {name: text, type: string, default: x, pattern: 'x|[$][{].*'}
  vm:
    address: object.status.ip
    template: {apiVersion: example.org/v1, kind: VM}
`

// classWith returns the base class with the fields of a YAML fragment of its spec.
func classWith(t *testing.T, spec string) *v1alpha1.TalosMachineClass {
	t.Helper()

	class := &v1alpha1.TalosMachineClass{}
	if err := errors.Join(yaml.UnmarshalStrict([]byte(baseClass), class), yaml.UnmarshalStrict([]byte(spec), &class.Spec)); err != nil {
		t.Fatal(err)
	}

	return class
}

func parseYAML[T any](t *testing.T, text string) T {
	t.Helper()

	var value T
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}

	return value
}

func checkError(t *testing.T, err error, want string) {
	t.Helper()

	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func resolve(t *testing.T, spec, parameters string) (*Use, error) {
	t.Helper()

	from := topology.Source{Class: "small", Parameters: parseYAML[*map[string]intstr.IntOrString](t, parameters)}

	use, problem := Resolve(classWith(t, spec), from, "team", "prod")
	if problem != nil {
		return nil, problem
	}

	return use, nil
}

func TestResolve(t *testing.T) {
	for name, tc := range map[string]struct{ spec, parameters, want string }{
		"Defaults":       {},
		"AllNamespaces":  {spec: "namespaces: ['*']"},
		"OtherNamespace": {spec: "namespaces: [team-b]", want: `does not allow namespace "team"`},
		"NotApproved":    {spec: "approved: false", want: "is not approved"},
		"AtTheLimits":    {parameters: "{cpus: 8, zone: b, tag: v1.2_a-b}"},
		"Undeclared":     {parameters: "memory: 4", want: `"memory" is not declared (declared: cpus, zone, tag, text)`},
		"Required":       {spec: "parameters: [{name: size, type: string, default: null}]", want: `"size" is required`},
		"TooHigh":        {parameters: "cpus: 9", want: "at most 8"},
		"TooLow":         {parameters: "cpus: 0", want: "at least 1"},
		"NotAnInteger":   {parameters: "cpus: '4'", want: "must be an integer"},
		"NotInEnum":      {parameters: "zone: c", want: "one of a, b"},
		"LineBreak":      {parameters: `tag: "a\nip: 203.0.113.1"`, want: "must match"},
		"PartialMatch":   {parameters: "text: xy", want: "must match"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := resolve(t, tc.spec, tc.parameters)
			checkError(t, err, tc.want)
		})
	}
}

func TestRenderVM(t *testing.T) {
	for name, tc := range map[string]struct{ template, parameters, want, wantErr string }{
		"Variables": {template: `'${cluster.namespace}/${machine.name}/${machine.role}/${machine.pool}'`, want: "team/prod-w-1/worker/w"},
		"WholeMaps": {
			template: `['${cluster}', '${machine}']`, want: "[{name: prod, namespace: team}, {name: prod-w-1, role: worker, pool: w}]",
		},
		"LineBreak":  {template: `"${cluster\n.talosVersion}"`, want: "''"},
		"KeepsType":  {template: `['${params.cpus * 1024}', '${params.cpus > 1}', '${[params.zone]}']`, want: "[2048, true, [a]]"},
		"InAString":  {template: `'${params.cpus * 1000000}Mi'`, want: "2000000Mi"},
		"Braces":     {template: `"${{'a': '}', 'b': 'y'}[params.zone]}!"`, want: "'}!'"},
		"Escaped":    {template: `'$${HOME} ${params.tag} $HOME'`, want: "'${HOME} none $HOME'"},
		"NoRescan":   {template: `'a ${params.text}'`, parameters: "text: '${cluster.name}'", want: "'a ${cluster.name}'"},
		"Unclosed":   {template: `{a: ['${params.tag']}`, wantErr: "spec.a[0]: ${ has no closing brace"},
		"ListInText": {template: `'a ${[1]}'`, wantErr: "must return a string, a number or a boolean"},
		"NoResult":   {template: `'${1 / (params.cpus - 2)}'`, wantErr: "division by zero"},
		"TooCostly":  {template: `'${lists.range(2000).map(a, lists.range(2000).map(b, b))}'`, wantErr: "cost limit"},
	} {
		t.Run(name, func(t *testing.T) {
			use, err := resolve(t, "vm: {template: {apiVersion: example.org/v1, kind: VM, spec: "+tc.template+"}}", tc.parameters)
			if err != nil {
				t.Fatal(err)
			}

			got, err := use.RenderVM(Machine{Name: "w-1", Role: v1alpha1.RoleWorker, Pool: "w"})
			checkError(t, err, tc.wantErr)

			if diff := cmp.Diff(parseYAML[any](t, tc.want), got["spec"]); diff != "" {
				t.Errorf("spec (-want +got):\n%s", diff)
			}
		})
	}
}

// TestRevisionIsStable pins a digest, because a release that changed it would report different revisions than its predecessor.
func TestRevisionIsStable(t *testing.T) {
	vm := parseYAML[map[string]any](t, "{apiVersion: example.org/v1, kind: VM, spec: {cpus: 2, image: one, name: prod-cp-1}}")
	if got, want := Revision("small", vm), "9165de00a3"; got != want {
		t.Errorf("Revision() = %s, want %s", got, want)
	}
}

func TestValidate(t *testing.T) {
	const vm = "apiVersion: example.org/v1, kind: VM"

	for name, tc := range map[string]struct{ spec, want string }{
		"Valid":            {spec: "vm: {template: {" + vm + ", spec: '${params.cpus}'}}"},
		"NoKind":           {spec: "vm: {template: {apiVersion: v1}}", want: "apiVersion and kind must be set"},
		"VariableKind":     {spec: "vm: {template: {apiVersion: v1, kind: '${params.tag}'}}", want: "cannot contain expressions"},
		"Namespace":        {spec: "vm: {template: {" + vm + ", metadata: {namespace: a}}}", want: "metadata.namespace must not be set"},
		"Status":           {spec: "vm: {template: {" + vm + ", status: {}}}", want: "status must not be set"},
		"UnknownParameter": {spec: "vm: {template: {" + vm + ", spec: '${params.ram}'}}", want: "spec.vm.template: spec: params.ram does not"},
		"UnknownVariable":  {spec: "vm: {template: {" + vm + ", spec: '${object.a}'}}", want: "undeclared reference"},
		"MapOrder":         {spec: "vm: {template: {" + vm + ", spec: '${params.map(k, k)}'}}", want: "iterates over a map"},
		"TooLarge":         {spec: "vm: {template: {" + vm + ", spec: " + strings.Repeat("a", maxTemplate) + "}}", want: "larger than 32 KiB"},
		"Expression":       {spec: "vm: {uuid: 'object.'}", want: "spec.vm.uuid"},
		"EndpointURL":      {spec: "endpoint: {url: cluster.host}", want: "spec.endpoint.url: cluster.host does not exist"},
		"EndpointResource": {spec: "endpoint: {url: cluster.name, resources: [{name: a, template: {}}]}", want: "resources[0].template"},
		"Default":          {spec: "parameters: [{name: a, default: 9}]", want: "has a default that is 9"},
		"BoundsOfAString":  {spec: "parameters: [{name: a, type: string}]", want: "cannot have minimum or maximum"},
		"NoAddress":        {spec: "vm: {address: ''}", want: "required in a class without spec.addresses"},
		"AssignedAddress":  {spec: "{addresses: [192.0.2.1-192.0.2.1], vm: {address: '', template: {" + vm + ", spec: '${machine.address}'}}}"},
		"NoRange":          {spec: "vm: {template: {" + vm + ", spec: '${machine.address}'}}", want: "machine.address does not exist"},
		"ReversedRange":    {spec: "addresses: [192.0.2.9-192.0.2.1]", want: "must be a range"},
		"PrefixAsRange":    {spec: "addresses: [192.0.2.0/24]", want: "must be a range"},
		"HugeRange":        {spec: "addresses: [10.0.0.1-10.255.0.0]", want: "at most 4096"},
		"NoDomains":        {spec: "configPatches: [{inline: 'a: ${machine.failureDomain}'}]", want: "configPatches[0].inline: machine.failureDomain"},
		"HugePatch":        {spec: "configPatches: [{inline: a}, {inline: " + strings.Repeat("a", maxTemplate) + "}]", want: "larger than 32 KiB"},
		"ReplaceNoImage":   {spec: "vm: {talosUpgrade: Replace}", want: "Replace requires cluster.talosVersion"},
		"ReplaceByIndex":   {spec: "vm: {talosUpgrade: Replace, template: {" + vm + `, spec: "${cluster['talosVersion']}"}}`},
		"VersionInURL":     {spec: "endpoint: {url: cluster.talosVersion}", want: "cluster.talosVersion does not exist"},
		"EscapingPattern":  {spec: "parameters: [{}, {}, {pattern: 'a)|(.*'}]", want: "invalid pattern"},
	} {
		t.Run(name, func(t *testing.T) { checkError(t, Validate(classWith(t, tc.spec)), tc.want) })
	}
}

func TestRead(t *testing.T) {
	const uuid = "4c4c4544-0044-4a10-8030-b9c04f303733"

	e := v1alpha1.VMExpressions{Address: "object.ip", UUID: "object.uuid", Ready: "object.up"}

	for name, tc := range map[string]struct {
		vm   string
		want planner.Report
	}{
		"Ready":     {"{ip: 192.0.2.1, up: true, uuid: " + strings.ToUpper(uuid) + "}", planner.Report{Address: "192.0.2.1", UUID: uuid}},
		"NotReady":  {"{ip: 192.0.2.1, up: false, uuid: " + uuid + "}", planner.Report{Address: "192.0.2.1", UUID: uuid, Waiting: "it is not ready"}},
		"NoUUID":    {"{ip: 192.0.2.1, up: true, uuid: ''}", planner.Report{Address: "192.0.2.1", Waiting: "it reports no UUID"}},
		"LinkLocal": {"{ip: 'fe80::1', up: true, uuid: " + uuid + "}", planner.Report{UUID: uuid, Waiting: `it reports the invalid address "fe80::1"`}},
		"WrongType": {"{ip: [a], uuid: " + uuid + "}", planner.Report{UUID: uuid, Waiting: `it reports no address ("object.ip" must return a string)`}},
		"Failed": {
			`{ip: '', status: {conditions: [{type: Ready, status: 'False'}, {type: Synced, status: 'False', message: "quota\n exceeded"}]}}`,
			planner.Report{Waiting: "it reports no address", Error: "quota exceeded"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(tc.want, Read(e, "", parseYAML[map[string]any](t, tc.vm))); diff != "" {
				t.Errorf("Read() (-want +got):\n%s", diff)
			}
		})
	}
}
