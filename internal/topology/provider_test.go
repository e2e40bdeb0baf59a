package topology

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/state"
	"github.com/maesh/provider-ichor/internal/test/fakeetcd"
)

// settle does with every object what the provider does in time: machines join, the cluster comes up and counts them. What is
// being removed goes on being removed.
func (c *core) settle() {
	approved := 0
	members := c.settleEtcd()
	for _, m := range c.machines() {
		is, _, _ := unstructured.NestedBool(m.Object, "spec", "forProvider", "approved")
		role, _, _ := unstructured.NestedString(m.Object, "spec", "forProvider", "role")
		if is && role == string(v1alpha1.RoleControlPlane) {
			approved++
		}
		if m.GetDeletionTimestamp() != nil {
			set(m, "Removal", "True", "Drain", "Draining Node "+m.GetName())
			continue
		}
		conditions, _, _ := unstructured.NestedSlice(m.Object, "status", "conditions")
		put(m, slices.DeleteFunc(conditions, func(c any) bool { return strings.HasPrefix(c.(map[string]any)["type"].(string), "Remova") }),
			"status", "conditions")
		if m.GetAnnotations()[v1alpha1.AnnotationPrepareRemoval] != "" && !isOrphaned(m.Object) {
			set(m, "Ready", "False", "PreparingRemoval", "")
			set(m, "Removal", "False", "Prepared", "")
			continue
		}
		if !is {
			set(m, "Ready", "False", "AwaitingApproval", "")
			set(m, "Removable", "True", "NothingToUndo", "")
			continue
		}
		set(m, "Reachable", "True", "Answering", "")
		set(m, "ConfigApplied", "True", "InSync", "")
		if role == string(v1alpha1.RoleControlPlane) && !hasJoined(m) {
			set(m, "Ready", "False", "Booting", "")
		} else {
			put(m, m.GetName(), "status", "atProvider", "nodeName")
			set(m, "Ready", "True", "Available", "")
			meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationJoined: "uuid"})
		}
		if isDead(m) {
			set(m, "Reachable", "False", "Unreachable", "")
			set(m, "Ready", "False", "Unreachable", "")
		}
		if m.GetAnnotations()[v1alpha1.AnnotationAllowDelete] == "true" {
			set(m, "Removable", "True", "Removable", "")
		} else {
			set(m, "Removable", "False", "NotAllowed", "Nobody allowed it")
		}
	}
	cluster, there := c.objects[nameCluster]
	if !there {
		return
	}
	if c.connection == nil {
		c.connection = map[string][]byte{"kubeconfig": []byte("k")}
	}
	put(cluster, "uuid-of-cp-1", "status", "atProvider", "bootstrappedBy")
	put(cluster, int64(approved), "status", "atProvider", "controlPlanes", "approved")
	put(cluster, append(members, c.strayMembers...), "status", "atProvider", "etcd", "members")
	unstructured.RemoveNestedField(cluster.Object, "status", "atProvider", "disruption")
	set(cluster, "Ready", "True", "Available", "")
	if approved%2 == 0 {
		set(cluster, "Transitioning", "True", "EvenControlPlaneCount", "")
	} else {
		set(cluster, "Transitioning", "False", "StableControlPlaneCount", "")
	}
	for _, name := range []string{nameGuard, nameClaimGuard} {
		if u, there := c.objects[name]; there {
			set(u, "Ready", "True", "Available", "")
		}
	}
}

// publishState writes the state of the cluster, as the provider does after each change.
func (c *core) publishState() {
	u, there := c.objects[nameCluster]
	if !there || u.Object["status"] == nil {
		return
	}
	convert := func(from *unstructured.Unstructured, to any) {
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(from.Object, to); err != nil {
			c.t.Fatal(err)
		}
	}
	objects := state.Cluster{TalosCluster: &v1alpha1.TalosCluster{}}
	convert(u, objects.TalosCluster)
	for i, m := range c.machines() {
		objects.Machines = append(objects.Machines, &v1alpha1.TalosMachine{})
		convert(m, objects.Machines[i])
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(new(objects.Summarize(c.clock.Now())))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, name := range []string{"state", "activity", "problems"} {
		put(u, fields[name], "status", name)
	}
}

// settleEtcd lets approved control planes join while etcd accepts them, and returns the members for the status of the TalosCluster.
func (c *core) settleEtcd() []any {
	members, healthy := []any{}, 0
	add := func(m *unstructured.Unstructured) {
		health := "unknown"
		if !isDead(m) {
			health, healthy = "yes", healthy+1
		}
		members = append(members, map[string]any{"id": "1", "healthy": health, "machine": m.GetName()})
	}
	var joining []*unstructured.Unstructured
	for _, m := range c.machines() {
		switch role, _, _ := unstructured.NestedString(m.Object, "spec", "forProvider", "role"); {
		case role != string(v1alpha1.RoleControlPlane) || !isApprovedObject(m):
		case hasJoined(m):
			add(m)
		default:
			joining = append(joining, m)
		}
	}
	for _, m := range joining {
		if len(members) == 0 || fakeetcd.AcceptsMember(len(members), healthy) {
			meta.AddAnnotations(m, map[string]string{v1alpha1.AnnotationJoined: "uuid"})
			add(m)
		}
	}
	return members
}

func hasJoined(m *unstructured.Unstructured) bool {
	return m.GetAnnotations()[v1alpha1.AnnotationJoined] != ""
}

func isDead(m *unstructured.Unstructured) bool {
	_, dead, _ := unstructured.NestedString(m.Object, "status", "atProvider", "nodeNotReadySince")
	return dead
}

// tell lets an object say something else than settle did: condition=Status/Reason/a_message, and a few words more.
func (c *core) tell(name, what string) error {
	o, there := c.objects[name]
	if !there {
		return fmt.Errorf("there is no %q", name)
	}
	key, value, _ := strings.Cut(what, "=")
	if c.tellInfrastructure(o, key, value) {
		return nil
	}

	switch key {
	case "gone":
		delete(c.objects, name)
	case "deleted":
		o.SetDeletionTimestamp(new(metav1.Unix(1, 0)))
	case "undeleted": // As in a cache that has not seen the deletion.
		o.SetDeletionTimestamp(nil)
	case "allowed":
		annotations := o.GetAnnotations()
		annotations[v1alpha1.AnnotationAllowDelete] = "true"
		o.SetAnnotations(annotations)
	case "stale":
		o.SetGeneration(o.GetGeneration() + 1)
	case "dark":
		unstructured.RemoveNestedField(o.Object, "status")
	case "disruption":
		put(o, map[string]any{"holder": value, "for": "reboot"}, "status", "atProvider", "disruption")
	case "etcd":
		put(o, value, "status", "atProvider", "etcd", "state")
	case "approved":
		put(o, int64(len(value)), "status", "atProvider", "controlPlanes", "approved")
	case "uid":
		o.SetOwnerReferences([]metav1.OwnerReference{{Kind: "Other", Name: "other", UID: "other", Controller: new(true)}})
	case "uncollected": // The garbage collector has removed the reference to the topology, and has not deleted the object yet.
		o.SetDeletionTimestamp(nil)
		o.SetOwnerReferences([]metav1.OwnerReference{{Kind: v1alpha1.TalosClusterKind, Name: "prod", UID: "earlier"}})
	case "lost":
		for i, ref := range c.refs {
			if ref == name {
				c.refs = append(c.refs[:i], c.refs[i+1:]...)
				break
			}
		}
	default:
		status, reason, _ := strings.Cut(value, "/")
		reason, message, _ := strings.Cut(reason, "/")
		set(o, key, status, reason, strings.ReplaceAll(message, "_", " "))
	}
	return nil
}

// since is when tests begin, and since when everything says what it says.
var since = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// set a condition of an object at its generation.
func set(o *unstructured.Unstructured, t, status, reason, message string) {
	conditions, _, _ := unstructured.NestedSlice(o.Object, "status", "conditions")
	want := map[string]any{
		"type":               t,
		"status":             status,
		"reason":             reason,
		"message":            message,
		"observedGeneration": o.GetGeneration(),
		"lastTransitionTime": since.Format(time.RFC3339),
	}
	for i, c := range conditions {
		if c.(map[string]any)["type"] == t {
			conditions[i] = want
			put(o, conditions, "status", "conditions")
			return
		}
	}
	put(o, append(conditions, want), "status", "conditions")
}

func put(o *unstructured.Unstructured, value any, path ...string) {
	if err := unstructured.SetNestedField(o.Object, value, path...); err != nil {
		panic(err)
	}
}
