package addon_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applyv1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/internal/addon"
	"github.com/maesh/provider-ichor/internal/test/kit"
	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	password = "hunter2"

	widgets = `
apiVersion: example.org/v1
kind: Widget
metadata: {name: first, namespace: widgets}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.org}
spec:
  group: example.org
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: v1, kind: Namespace, metadata: {name: widgets}}`
)

func settings(name, data string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {%s}}\n---\n", name, data)
}

// daemonSet returns a DaemonSet whose container has further fields.
func daemonSet(name, fields string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: %s}, spec: {selector: {matchLabels: {app: %[1]s}},
  template: {metadata: {labels: {app: %[1]s}}, spec: {containers: [{name: c, image: agent, %s}]}}}}`+"\n---\n", name, fields)
}

// A cluster is a real API server without controllers.
type cluster struct {
	*testing.T

	kube    kubernetes.Interface
	objects dynamic.Interface
}

// advance uses a new Installer, as a restarted provider would. The result has the reason and the message, or is "finished".
func (c cluster) advance(text string, isConfidential bool) (applied int, result string) {
	c.Helper()
	m, name := &addon.Manifests{IsConfidential: isConfidential}, strings.ToLower(c.Name()[strings.LastIndex(c.Name(), "/")+1:])
	c.must(nil, m.Add(strings.NewReader(text)))
	installer := addon.NewInstaller(c.kube, c.objects)
	applied, err := installer.Advance(c.Context(), name, m)
	finished, readErr := installer.Finished(c.Context())
	if c.must(nil, readErr); finished[name] != (err == nil) {
		c.Fatalf("the record has %v after the result %v", finished, err)
	}
	if p, ok := errors.AsType[*addon.Problem](err); ok {
		return applied, fmt.Sprintf("%s: %v", p.Reason, p)
	}
	c.must(nil, err)
	return applied, "finished"
}

func (c cluster) expect(text string, applies int, words ...string) {
	c.Helper()
	applied, result := c.advance(text, false)
	for _, word := range words {
		if applied != applies || !strings.Contains(result, word) {
			c.Fatalf("applied %d objects with the result %q; want %d and %q", applied, result, applies, word)
		}
	}
}

func (c cluster) must(_ any, err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// schedule reports the pods of a DaemonSet, as its controller would.
func (c cluster) schedule(name string, desired, ready int32) {
	c.Helper()
	sets := c.kube.AppsV1().DaemonSets(metav1.NamespaceDefault)
	d, err := sets.Get(c.Context(), name, metav1.GetOptions{})
	c.must(nil, err)
	d.Status = appsv1.DaemonSetStatus{
		ObservedGeneration: d.Generation, DesiredNumberScheduled: desired, CurrentNumberScheduled: desired, UpdatedNumberScheduled: desired,
		NumberAvailable: ready, NumberReady: ready,
	}
	c.must(sets.UpdateStatus(c.Context(), d, metav1.UpdateOptions{}))
}

// applyAs applies the data of a ConfigMap without force, as Helm 4 does, and returns the resulting data.
func (c cluster) applyAs(manager, name string, data map[string]string) string {
	c.Helper()
	o, err := c.kube.CoreV1().ConfigMaps(metav1.NamespaceDefault).
		Apply(c.Context(), applyv1.ConfigMap(name, metav1.NamespaceDefault).WithData(data), metav1.ApplyOptions{FieldManager: manager})
	c.must(nil, err)
	return fmt.Sprint(o.Data)
}

func TestInstaller(t *testing.T) {
	config := kit.Management(t.Context(), t, labkube.Options{}).RESTConfig()
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	kube, objects := kubernetes.NewForConfigOrDie(config), dynamic.NewForConfigOrDie(config)
	kit.Eventually(t, "the namespace default exists", func() error {
		_, err := kube.CoreV1().Namespaces().Get(t.Context(), metav1.NamespaceDefault, metav1.GetOptions{})
		return err
	})
	for name, test := range map[string]func(cluster){
		"Kinds": definesKindsFirst, "Network": waitsForPods, "Handover": releasesFields, "Foreign": keepsOtherInstallations,
		"Refusals": explainsRefusals, "Job": completesJobs, "Shared": sharesObjects,
	} {
		t.Run(name, func(t *testing.T) { test(cluster{t, kube, objects}) })
	}
}

func definesKindsFirst(c cluster) {
	total := 0
	kit.Eventually(c.T, "the add-on has finished", func() error {
		applied, result := c.advance(widgets, false)
		if total += applied; result != "finished" {
			return errors.New(result)
		}
		return nil
	})
	if total != 3 {
		c.Errorf("applied %d objects, want each of the 3 once", total)
	}
}

func waitsForPods(c cluster) {
	text := settings("network", "wrong: a") + daemonSet("network", "")
	c.expect(text, 2, reasons.AddonInstalling, "DaemonSet default/network is not ready")
	c.schedule("network", 0, 0)
	c.expect(text, 0, "no Node is ready")

	c.schedule("network", 1, 0)
	pods := c.kube.CoreV1().Pods(metav1.NamespaceDefault)
	accounts := c.kube.CoreV1().ServiceAccounts(metav1.NamespaceDefault)
	c.must(accounts.Create(c.Context(), &corev1.ServiceAccount{Name: "net"}, metav1.CreateOptions{}))
	pod, err := pods.Create(c.Context(), &corev1.Pod{Name: "network-1", Labels: map[string]string{"app": "network"}, Spec: corev1.PodSpec{
		ServiceAccountName: "net", Containers: []corev1.Container{{Name: "c", Image: "agent"}},
	}}, metav1.CreateOptions{})
	c.must(nil, err)
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", State: corev1.ContainerState{
		Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "cannot pull " + password},
	}}}
	c.must(pods.UpdateStatus(c.Context(), pod, metav1.UpdateOptions{}))
	c.expect(text, 0, "pod network-1: ImagePullBackOff: cannot pull")
	if _, result := c.advance(text, true); !strings.Contains(result, "ImagePullBackOff") || strings.Contains(result, password) {
		c.Errorf("from a Secret: got %q, want only the reason", result)
	}

	text = settings("network", "right: b") + daemonSet("network", "")
	c.expect(text, 1, reasons.AddonInstalling)
	c.schedule("network", 1, 1)
	c.expect(text, 0, "finished")
	if got := c.applyAs("reader", "network", nil); got != "map[right:b]" {
		c.Errorf("the corrected ConfigMap has %s", got)
	}
}

func releasesFields(c cluster) {
	c.expect(settings("handover", "version: one, old: x"), 1, "finished")
	c.applyAs("helm", "handover", map[string]string{"version": "two", "old": "x"})
	if got := c.applyAs("helm", "handover", map[string]string{"version": "three"}); got != "map[version:three]" {
		c.Errorf("after two upgrades, the ConfigMap has %s", got)
	}
}

func sharesObjects(c cluster) {
	for _, name := range []string{"One", "Two"} {
		c.Run(name, func(t *testing.T) {
			cluster{t, c.kube, c.objects}.expect("{apiVersion: v1, kind: Namespace, metadata: {name: shared}}", 1, "finished")
		})
	}
}

func keepsOtherInstallations(c cluster) {
	m := &addon.Manifests{}
	c.must(nil, m.Add(strings.NewReader(daemonSet("foreign", ""))))
	sets := c.objects.Resource(appsv1.SchemeGroupVersion.WithResource("daemonsets")).Namespace(metav1.NamespaceDefault)
	c.must(sets.Create(c.Context(), m.Objects[0].Decode(), metav1.CreateOptions{}))
	c.expect(settings("foreign", "k: new")+daemonSet("foreign", ""), 0, reasons.AddonRefused, "this add-on has not created it")

	c.applyAs("flux", "foreign", map[string]string{"k": "theirs"})
	c.expect(settings("foreign", "k: new"), 0, reasons.AddonRefused, `"flux"`, "use the value that it has")
	c.expect(settings("foreign", "k: theirs"), 1, "finished")
}

func explainsRefusals(c cluster) {
	c.expect("{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: absent}}", 0, reasons.AddonInstalling, "Add the Namespace")
	c.expect("{apiVersion: example.org/v1, kind: Gadget, metadata: {name: a}}", 0, reasons.AddonInstalling, "does not serve this kind")
	c.expect(daemonSet("bad", "imagePullPolicy: Sometimes"), 0, reasons.AddonRefused, "DaemonSet default/bad", `"Sometimes"`)
	for text, field := range map[string]string{
		daemonSet("bad", "imagePullPolicy: "+password):                                         "containers[0].imagePullPolicy",
		daemonSet("bad", "env: [{name: "+password+", vaule: x}]"):                              ".vaule",
		daemonSet("bad", "stdin: "+password):                                                   ".stdin",
		"{apiVersion: v1, kind: Secret, metadata: {name: bad}, data: {k: [" + password + "]}}": ".data",
	} {
		_, result := c.advance(text, !strings.Contains(text, "kind: Secret"))
		if !strings.HasPrefix(result, reasons.AddonRefused) || !strings.Contains(result, field) || strings.Contains(result, password) {
			c.Errorf("got %q, want a refusal that names %s and no value", result, field)
		}
	}
}

func completesJobs(c cluster) {
	const text = `{apiVersion: batch/v1, kind: Job, metadata: {name: setup},
  spec: {ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: c, image: setup}]}}}}`
	jobs, now := c.kube.BatchV1().Jobs(metav1.NamespaceDefault), metav1.Now()
	report := func(s batchv1.JobStatus, conditions ...batchv1.JobConditionType) {
		job, err := jobs.Get(c.Context(), "setup", metav1.GetOptions{})
		if c.must(nil, err); job.Spec.TTLSecondsAfterFinished != nil {
			c.Fatal("the Job would delete itself before its result is read")
		}
		job.Status, job.Status.StartTime = s, &now
		for _, kind := range conditions {
			job.Status.Conditions = append(job.Status.Conditions, batchv1.JobCondition{Type: kind, Status: corev1.ConditionTrue})
		}
		c.must(jobs.UpdateStatus(c.Context(), job, metav1.UpdateOptions{}))
	}
	c.expect(text, 1, reasons.AddonInstalling)
	report(batchv1.JobStatus{Active: 1})
	c.expect(text, 0, reasons.AddonInstalling)
	report(batchv1.JobStatus{Failed: 1}, batchv1.JobFailureTarget, batchv1.JobFailed)
	c.expect(text, 0, reasons.AddonNotReady, "Job default/setup")
	c.must(nil, jobs.Delete(c.Context(), "setup", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))
	c.expect(text, 1, reasons.AddonInstalling)
	report(batchv1.JobStatus{Succeeded: 1, CompletionTime: &now}, batchv1.JobSuccessCriteriaMet, batchv1.JobComplete)
	c.expect(text, 0, "finished")
}
