package addon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/kube/manifest"
)

// maxListed limits the pods, events and Nodes that are read to explain a wait.
const maxListed = 50

// A cause has a reason, which quotes no value, and a message, which may.
type cause struct{ reason, message string }

// A wait describes an object that is not ready.
type wait struct {
	cause

	hasFailed bool
	// needsNode is true for a DaemonSet without pods. It is ready, unless the first Node is still to come.
	needsNode bool
	// workload is nil for an object without pods.
	workload *unstructured.Unstructured
}

// waitFor returns nil if an object is ready. It is stricter than kstatus for Jobs, which must complete, and for DaemonSets without pods.
func waitFor(live *unstructured.Unstructured) *wait {
	result, err := status.Compute(live)
	if err != nil {
		return &wait{reason: "its status cannot be read"}
	}
	w := &wait{reason: string(result.Status), message: result.Message, hasFailed: result.Status == status.FailedStatus}
	conditions, _ := status.GetObjectWithConditions(live.Object) // Compute has read them.
	if conditions == nil {
		conditions = &status.ObjWithConditions{}
	}
	isComplete := false
	for _, c := range conditions.Status.Conditions {
		isComplete = isComplete || (c.Type == "Complete" && c.Status == corev1.ConditionTrue)
		if (c.Type == "Ready" && c.Status == corev1.ConditionFalse) || c.Type == "ReplicaFailure" {
			w.cause = cause{cmp.Or(c.Reason, w.reason), cmp.Or(c.Message, w.message)}
		}
	}
	switch kind := live.GroupVersionKind().GroupKind().String(); {
	case result.Status != status.CurrentStatus:
	case kind == "Job.batch" && !isComplete:
		w.reason = string(status.InProgressStatus)
	case kind == "DaemonSet.apps" && status.GetIntField(live.Object, ".status.desiredNumberScheduled", 0) == 0:
		w.cause, w.needsNode = cause{reason: "it has no pods, and no Node is ready"}, true
	default:
		return nil
	}
	if manifest.StageOf(live.GetKind()) == manifest.Workloads {
		w.workload = live
	}
	return w
}

// checkReady returns a *Problem for an object that is not ready. It prefers workloads, because other objects usually wait for those.
func (i *Installer) checkReady(ctx context.Context, targets []*target) error {
	waiting := slices.DeleteFunc(slices.Clone(targets), func(t *target) bool { return t.wait == nil || !t.isApplied() })
	if slices.ContainsFunc(waiting, func(t *target) bool { return t.wait.needsNode }) && i.hasReadyNode(ctx) {
		waiting = slices.DeleteFunc(waiting, func(t *target) bool { return t.wait.needsNode })
	}
	if len(waiting) == 0 {
		return nil
	}
	t := waiting[max(0, slices.IndexFunc(waiting, func(t *target) bool { return t.wait.workload != nil }))]
	p := &Problem{
		Reason: reasons.AddonInstalling, Cause: i.describeWait(ctx, t.name, t.wait, t.isConfidential),
		Next: "Correct the source or the cause in the cluster, or remove the entry from addons",
	}
	if t.wait.hasFailed {
		p.Reason = reasons.AddonNotReady
	}
	return p
}

// Explain returns why an object is not ready, or an empty string if it is.
func (i *Installer) Explain(ctx context.Context, live *unstructured.Unstructured) string {
	if w := waitFor(live); w != nil {
		return i.describeWait(ctx, manifest.Name(live), w, false)
	}
	return ""
}

func (i *Installer) describeWait(ctx context.Context, name string, w *wait, isConfidential bool) string {
	why, subject := w.cause, ""
	if w.workload != nil {
		if pod, c := i.explainPods(ctx, w.workload); c.reason != "" {
			why, subject = c, pod
		}
	}
	text := why.reason
	if !isConfidential && why.message != "" {
		text = strings.TrimPrefix(why.reason+": "+why.message, string(status.InProgressStatus)+": ")
	}
	return name + " is not ready: " + subject + quote(text)
}

// hasReadyNode is false if the Nodes cannot be read.
func (i *Installer) hasReadyNode(ctx context.Context) bool {
	nodes, err := i.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: maxListed})
	return err == nil && slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool {
		return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		})
	})
}

// explainPods returns why a pod of a workload is not ready or cannot be created. The cause is empty if it is unknown.
func (i *Installer) explainPods(ctx context.Context, workload *unstructured.Unstructured) (subject string, _ cause) {
	fields, _, _ := unstructured.NestedMap(workload.Object, "spec", "selector")
	selector := &metav1.LabelSelector{}
	if len(fields) == 0 || runtime.DefaultUnstructuredConverter.FromUnstructured(fields, selector) != nil {
		return "", cause{}
	}
	api, namespace := i.kube.CoreV1(), workload.GetNamespace()
	pods, err := api.Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(selector), Limit: maxListed})
	if err != nil {
		return "", cause{}
	}
	for n := range pods.Items {
		if c := podCause(&pods.Items[n]); c.reason != "" {
			return fmt.Sprintf("pod %s: ", pods.Items[n].GetName()), c
		}
	}
	refusals := metav1.ListOptions{FieldSelector: "reason=FailedCreate,involvedObject.uid=" + string(workload.GetUID()), Limit: maxListed}
	if events, err := api.Events(namespace).List(ctx, refusals); err == nil && len(events.Items) > 0 && len(pods.Items) == 0 {
		last := events.Items[len(events.Items)-1]
		return "", cause{last.Reason, last.Message}
	}
	return "", cause{}
}

func podCause(pod *corev1.Pod) cause {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return cause{c.Reason, c.Message}
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if w := c.State.Waiting; w != nil && w.Reason != "PodInitializing" && w.Reason != "ContainerCreating" {
			return cause{w.Reason, w.Message}
		}
	}
	return cause{}
}
