package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/logging"
	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	testclock "k8s.io/utils/clock/testing"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A tester is a test, or a case of a property.
type tester interface {
	Helper()
	Errorf(format string, args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// A core does with a response what Crossplane's core does: it deletes what is observed and not desired, refers to what is
// desired, and applies it. Objects live by their name within the topology.
type core struct {
	t       tester
	xr      *unstructured.Unstructured
	objects map[string]*unstructured.Unstructured
	refs    []string
	// blind is true while Crossplane cannot look for what the function requires.
	blind bool
	// refused is a composed resource that admission refuses to create, as a machine that somebody else has taken a moment ago.
	refused string
	// forbidden names the composed resources that exceed a quota. Unlike an invalid resource, each ends the reconcile.
	forbidden string
	// born counts the objects, so that each is younger than the one before.
	born  int64
	clock *testclock.FakePassiveClock
	// deaf is until when Crossplane leaves out changes. It notices that this is over by the first change after it.
	deaf time.Time
	// connection is what the cluster published.
	connection map[string][]byte
	// crashAfter is the number of writes after which Crossplane stops in a reconcile, or nil.
	crashAfter *int
	// booted counts the VMs that received an address.
	booted int
	// members holds the machines from a class that were approved and have not been removed.
	members map[string]bool
	// strayMembers are etcd members without a TalosMachine.
	strayMembers []any
	// req and rsp are the last request, with what the function requires, and its answer.
	req *fnv1.RunFunctionRequest
	rsp *fnv1.RunFunctionResponse
}

func newCore(t tester) *core {
	xr := &unstructured.Unstructured{Object: map[string]any{}}
	xr.SetAPIVersion("topology.ichor.maesh.dev/v1alpha1")
	xr.SetKind("TalosTopology")
	xr.SetName("prod")
	xr.SetNamespace("default")
	xr.SetUID("uid-of-the-topology")
	return &core{
		t: t, xr: xr, objects: map[string]*unstructured.Unstructured{}, clock: testclock.NewFakePassiveClock(since), members: map[string]bool{},
	}
}

// request for the function, as it is before what it requires was looked for.
func (c *core) request() *fnv1.RunFunctionRequest {
	req := &fnv1.RunFunctionRequest{
		Meta: &fnv1.RequestMeta{Tag: "t"},
		Observed: &fnv1.State{
			Composite: &fnv1.Resource{Resource: toStruct(c.t, c.xr)},
			Resources: map[string]*fnv1.Resource{},
		},
	}
	for _, name := range c.refs {
		if o, there := c.objects[name]; there {
			r := &fnv1.Resource{Resource: toStruct(c.t, o)}
			if name == nameCluster {
				r.ConnectionDetails = c.connection
			}
			req.Observed.Resources[name] = r
		}
	}
	return req
}

// run the function until it has what it requires.
func (c *core) run(req *fnv1.RunFunctionRequest) *fnv1.RunFunctionResponse {
	if !c.blind && c.rsp != nil { // Crossplane supplies the requirements of the previous reconcile in advance.
		c.supply(req, c.rsp)
	}

	for range 5 {
		before := proto.Clone(req)
		rsp, err := NewFunction(logging.NewNopLogger(), c.clock).RunFunction(context.Background(), req)
		if err != nil {
			c.t.Fatalf("the function failed: %v", err)
		}
		if !proto.Equal(before, req) {
			c.t.Fatal("the function changed its request")
		}
		if c.blind || fatal(rsp) != "" ||
			slices.Equal(slices.Sorted(maps.Keys(rsp.GetRequirements().GetResources())), slices.Sorted(maps.Keys(req.GetRequiredResources()))) {
			return rsp
		}
		c.supply(req, rsp)
	}
	c.t.Fatal("the function is never content with what it requires")
	return nil
}

// supply adds the resources that a response requires to a request.
func (c *core) supply(req *fnv1.RunFunctionRequest, rsp *fnv1.RunFunctionResponse) {
	req.RequiredResources = map[string]*fnv1.Resources{}
	for name, selector := range rsp.GetRequirements().GetResources() {
		req.RequiredResources[name] = c.find(selector)
	}
}

func (c *core) find(s *fnv1.ResourceSelector) *fnv1.Resources {
	found := &fnv1.Resources{}
	for _, name := range c.names() {
		o := c.objects[name]
		match := o.GetAPIVersion() == s.GetApiVersion() && o.GetKind() == s.GetKind() &&
			(s.Namespace == nil || o.GetNamespace() == s.GetNamespace()) &&
			(s.GetMatchName() == "" || o.GetName() == s.GetMatchName())
		for key, value := range s.GetMatchLabels().GetLabels() {
			match = match && o.GetLabels()[key] == value
		}
		if match {
			found.Items = append(found.Items, &fnv1.Resource{Resource: toStruct(c.t, o)})
		}
	}
	return found
}

// pass is one reconcile of the topology. It returns what changed, one change a line.
func (c *core) pass() []string {
	c.publishState()
	c.req = c.request()
	rsp, before := c.run(c.req), c.rsp
	c.rsp = rsp
	if message := fatal(rsp); message != "" {
		return []string{"fatal: " + message}
	}
	var changes []string
	if c.hears(before) {
		changes = append(changes, "Crossplane listens again")
	}
	desired := rsp.GetDesired().GetResources()
	for _, name := range c.refs {
		if o, there := c.objects[name]; there && desired[name] == nil && !c.crashes() {
			changes = append(changes, c.remove(name, o))
		}
	}
	if c.crashes() {
		return changes
	}

	c.refs = c.refs[:0]
	for name := range desired {
		c.refs = append(c.refs, name)
	}
	slices.Sort(c.refs)
	for _, name := range c.refs {
		if c.crashes() {
			break
		}

		if slices.Contains(strings.Fields(c.forbidden), name) {
			message := fmt.Sprintf("cannot compose resources: cannot apply composed resource %q: exceeded quota", name)
			set(c.xr, "Synced", "False", "ReconcileError", message)

			return append(changes, "! "+name+" is forbidden, and the status is not written")
		}

		if change := c.apply(name, desired[name].GetResource()); change != "" {
			changes = append(changes, change)
		}
	}

	c.writeStatus(desired[c.refused] != nil)

	return changes
}

// writeStatus stores the desired status and the Synced condition, unless Crossplane has stopped.
func (c *core) writeStatus(hasInvalid bool) {
	if c.crashes() {
		return
	}

	conditions, _, _ := unstructured.NestedSlice(c.xr.Object, "status", "conditions")
	c.xr.Object["status"] = c.rsp.GetDesired().GetComposite().GetResource().AsMap()["status"]
	put(c.xr, conditions, "status", "conditions")

	if set(c.xr, "Synced", "True", "ReconcileSuccess", ""); hasInvalid {
		set(c.xr, "Synced", "False", "ReconcileError", "Unsynced resources: "+c.refused)
	}
}

// crashes counts a write, and reports whether Crossplane stops before it.
func (c *core) crashes() bool {
	if c.crashAfter == nil {
		return false
	}

	*c.crashAfter--

	return *c.crashAfter < 0
}

// leaveOut has Crossplane leave out changes for a while, as it does after too many of them.
func (c *core) leaveOut(d time.Duration) {
	c.deaf = c.clock.Now().Add(d)
	set(c.xr, string(typeResponsive), "False", "WatchCircuitOpen", "")
}

// hears reports whether the status of the topology has changed since the answer before, and ends a break of Crossplane that is over.
func (c *core) hears(before *fnv1.RunFunctionResponse) bool {
	same := proto.Equal(before.GetDesired().GetComposite().GetResource(), c.rsp.GetDesired().GetComposite().GetResource())
	if c.deaf.IsZero() || c.clock.Now().Before(c.deaf) || same {
		return false
	}
	c.deaf = time.Time{}
	set(c.xr, string(typeResponsive), "True", "WatchCircuitClosed", "")
	return true
}

// remove does what DELETE does: a machine stays until the provider is done with it.
func (c *core) remove(name string, o *unstructured.Unstructured) string {
	if len(o.GetOwnerReferences()) == 0 {
		return "! " + o.GetKind() + " " + o.GetName() + " has no controller and is not deleted"
	}

	c.checkDeletion(name, o)

	if o.GetKind() != v1alpha1.TalosMachineKind && o.GetKind() != kindVM {
		delete(c.objects, name)
		return "- " + o.GetKind() + " " + o.GetName()
	}
	if o.GetKind() != kindVM && o.GetDeletionTimestamp() == nil && o.GetAnnotations()[v1alpha1.AnnotationAllowDelete] != "true" {
		c.t.Errorf("%s was dropped without permission", name)
	}
	o.SetDeletionTimestamp(new(metav1.NewTime(c.clock.Now())))
	return "- " + o.GetKind() + " " + o.GetName()
}

// apply does what server-side apply does with one owner: what was desired before and is not any more goes.
func (c *core) apply(name string, s *structpb.Struct) string {
	want := &unstructured.Unstructured{Object: s.AsMap()}
	annotations := want.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[annotationResourceName] = name
	want.SetAnnotations(annotations)
	want.SetOwnerReferences([]metav1.OwnerReference{{
		APIVersion: c.xr.GetAPIVersion(), Kind: c.xr.GetKind(), Name: c.xr.GetName(), UID: c.xr.GetUID(), Controller: new(true),
	}})
	before, there := c.objects[name]
	if name == c.refused {
		return "! " + want.GetKind() + " " + want.GetName() + " is refused"
	}
	c.checkApply(name, before, want)
	c.objects[name] = want
	if !there {
		c.born++
		want.SetCreationTimestamp(metav1.NewTime(c.clock.Now().Add(time.Duration(c.born) * time.Second)))
		want.SetUID(types.UID(fmt.Sprintf("uid-%d-of-%s", c.born, name)))
		return "+ " + want.GetKind() + " " + want.GetName()
	}
	want.SetCreationTimestamp(before.GetCreationTimestamp())
	want.SetUID(before.GetUID())
	keepForeignMetadata(before, want)
	if isOut, _, _ := unstructured.NestedBool(before.Object, "spec", "forProvider", "outOfService"); isOut { // A user owns that field.
		put(want, true, "spec", "forProvider", "outOfService")
	}
	want.SetDeletionTimestamp(before.GetDeletionTimestamp())
	if status, ok := before.Object["status"]; ok {
		want.Object["status"] = status
	}
	return difference(before, want)
}

// difference in what matters to a story: the permission, and the spec.
func difference(before, want *unstructured.Unstructured) string {
	was, is := before.GetAnnotations()[v1alpha1.AnnotationAllowDelete], want.GetAnnotations()[v1alpha1.AnnotationAllowDelete]
	var parts []string
	if was != is {
		parts = append(parts, fmt.Sprintf("allow-delete=%q", is))
	}
	if is := want.GetAnnotations()[v1alpha1.AnnotationPrepareRemoval]; is != before.GetAnnotations()[v1alpha1.AnnotationPrepareRemoval] {
		parts = append(parts, fmt.Sprintf("prepare-removal=%q", is))
	}
	if !proto.Equal(mustStruct(before.Object["spec"]), mustStruct(want.Object["spec"])) {
		parts = append(parts, "spec")
	}
	if len(parts) == 0 {
		return ""
	}
	return "~ " + want.GetKind() + " " + want.GetName() + " " + strings.Join(parts, " ")
}

// again is the topology, deleted and created again under its name. Kubernetes deletes what was made of it, and the provider takes its
// time.
func (c *core) again() {
	c.xr.SetUID(c.xr.GetUID() + "-again")
	c.refs = nil
	delete(c.xr.Object, "status")
	c.connection = nil
	for _, name := range c.names() {
		if o := c.objects[name]; o.GetAPIVersion() == v1alpha1.SchemeGroupVersion.String() {
			o.SetDeletionTimestamp(new(metav1.Unix(1, 0)))
		} else {
			delete(c.objects, name)
		}
	}
}

func (c *core) names() []string {
	names := make([]string, 0, len(c.objects))
	for name := range c.objects {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// machines of the topology that there are.
func (c *core) machines() []*unstructured.Unstructured { return c.ofKind(v1alpha1.TalosMachineKind) }

func (c *core) ofKind(kind string) []*unstructured.Unstructured {
	var out []*unstructured.Unstructured
	for _, name := range c.names() {
		if c.objects[name].GetKind() == kind {
			out = append(out, c.objects[name])
		}
	}
	return out
}

func fatal(rsp *fnv1.RunFunctionResponse) string {
	for _, r := range rsp.GetResults() {
		if r.GetSeverity() == fnv1.Severity_SEVERITY_FATAL {
			return r.GetMessage()
		}
	}
	return ""
}

func toStruct(t tester, u *unstructured.Unstructured) *structpb.Struct {
	t.Helper()
	s, err := structpb.NewStruct(u.Object)
	if err != nil {
		t.Fatal(err)
	}

	return s
}

func mustStruct(o any) *structpb.Value {
	v, err := structpb.NewValue(o)
	if err != nil {
		panic(err)
	}
	return v
}

func yamlOf(t tester, m json.Marshaler) string {
	t.Helper()
	raw, err := m.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	out, err := yaml.JSONToYAML(raw)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
