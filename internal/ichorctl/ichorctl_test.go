package ichorctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/datadriven"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/kit"
)

// TestScenarios runs commands against objects, and holds what is printed against testdata. Run it with -rewrite to write down what is printed
// now, and commit that only if you would want to read it at night. It is 03:04:05 on 2126-01-02.
//
//	objects    YAML documents that there are from now on
//	run        a command, as it is typed behind the name of the program; below it is what it is given on
//	           standard input, and types=<answer> what is typed when it asks
//	refuse     the API server refuses verb=<verb> from now on: as a webhook with this text, or without a text for want of the right
//	           The verbs list-topologies and get-class deny only those kinds.
//	allow      it no longer refuses verb=<verb>
//	written    what a person has written to an object=<kind>/<name>
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			refused := refusals{}
			kube := kit.FakeManagement(t, refused.funcs())
			kube.Scheme().AddKnownTypes(corev1.SchemeGroupVersion, &corev1.ConfigMap{}, &corev1.ConfigMapList{})
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				switch d.Cmd {
				case "objects":
					create(t, kube, d.Input)
					return ""
				case "run":
					command, given, _ := strings.Cut(d.Input, "\n")
					return run(t, kube, cmp.Or(argument(d, "types"), given), words(command)...)
				case "refuse":
					refused[argument(d, "verb")] = d.Input
					return ""
				case "allow":
					delete(refused, argument(d, "verb"))
					return ""
				case "written":
					return written(t, kube, argument(d, "object"))
				}
				t.Fatalf("%s: there is no %q", d.Pos, d.Cmd)
				return ""
			})
		})
	}
}

// run a command as somebody who types this, and return what is printed, with the exit code if it is not 0.
func run(t *testing.T, kube client.WithWatch, types string, args ...string) string {
	t.Helper()
	out := &bytes.Buffer{}
	c := &Call{In: strings.NewReader(types), Out: out, Err: out, Clock: kit.FakeClock(), Name: "ichorctl", kube: kube}
	c.Registries = fakeRegistries{}
	if code := c.Run(t.Context(), append(args, "--namespace=metal")); code != exitOK {
		fmt.Fprintf(out, "(exit code %d)\n", code)
	}
	return out.String()
}

// fakeRegistries has every image, except those with the patch version 99. It denies access to private.example.org.
type fakeRegistries struct{}

func (fakeRegistries) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
	w.Header().Set("Content-Length", "1")
	w.Header().Set("Docker-Content-Digest", "sha256:"+strings.Repeat("0", 64))
	switch {
	case r.URL.Host == "private.example.org":
		w.WriteHeader(http.StatusForbidden)
	case strings.HasSuffix(r.URL.Path, ".99"):
		w.WriteHeader(http.StatusNotFound)
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

// TestFieldManager checks the user agent, from which the API server derives the field manager. Flux removes the fields of kubectl-ichor.
func TestFieldManager(t *testing.T) {
	agents := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case agents <- r.UserAgent():
		default:
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	out := &bytes.Buffer{}
	c := &Call{Out: out, Err: out, Clock: kit.FakeClock(), Name: "kubectl ichor"}
	c.Run(t.Context(), []string{"status", "--kubeconfig=" + os.DevNull, "--server=" + server.URL, "--namespace=metal"})
	if len(agents) == 0 {
		t.Fatalf("the command sent no request: %s", out)
	}
	if agent := <-agents; agent != "ichorctl" {
		t.Errorf("the user agent is %q, want ichorctl", agent)
	}
}

// TestClassRequestPaths checks the static REST mapper, which the fake client does not use.
func TestClassRequestPaths(t *testing.T) {
	var paths sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		paths.Store(r.URL.Path, true)
		if !strings.HasSuffix(r.URL.Path, "/talosmachines") {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"apiVersion":"ichor.maesh.dev/v1alpha1","kind":"TalosMachineList"}`)
	}))
	defer server.Close()
	out := &bytes.Buffer{}
	c := &Call{Out: out, Err: out, Clock: kit.FakeClock(), Name: "ichorctl"}
	c.Run(t.Context(), []string{
		"diff", "-f", "testdata/topology/classuser.yaml", "--kubeconfig=" + os.DevNull, "--server=" + server.URL, "--namespace=metal",
	})
	for _, want := range []string{
		"/apis/ichor.maesh.dev/v1alpha1/talosmachineclasses/small",
		"/apis/topology.ichor.maesh.dev/v1alpha1/namespaces/metal/talostopologies",
		"/apis/topology.ichor.maesh.dev/v1alpha1/namespaces/metal/talostopologyclaims",
	} {
		if _, ok := paths.Load(want); !ok {
			t.Errorf("the command did not request %s:\n%s", want, out)
		}
	}
}

// create objects with the status that they have.
func create(t *testing.T, kube client.WithWatch, documents string) {
	t.Helper()
	defer publishStates(t, kube)
	decoder := serializer.NewCodecFactory(kube.Scheme()).UniversalDeserializer()
	for document := range strings.SplitSeq(documents, "\n---\n") {
		if strings.HasPrefix(document, "apiVersion: topology.") { // The scheme has no topologies.
			u := &unstructured.Unstructured{}
			if err := yaml.Unmarshal([]byte(document), u); err != nil {
				t.Fatal(err)
			}
			u.SetNamespace(cmp.Or(u.GetNamespace(), "metal"))
			if err := kube.Create(t.Context(), u); err != nil {
				t.Fatal(err)
			}
			continue
		}
		decoded, _, err := decoder.Decode([]byte(document), nil, nil)
		if err != nil {
			t.Fatalf("cannot read the object: %v\n%s", err, document)
		}
		o, ok := decoded.(client.Object)
		if !ok {
			t.Fatalf("%T is no object", decoded)
		}
		_, isClass := o.(*v1alpha1.TalosMachineClass)
		_, isConfig := o.(*v1alpha1.ClusterProviderConfig)
		if o.GetNamespace() == "" && !isClass && !isConfig {
			o.SetNamespace("metal")
		}
		o.SetUID(types.UID(o.GetName()))
		with, _ := o.DeepCopyObject().(client.Object)
		if err := kube.Create(context.Background(), o); err != nil {
			t.Fatal(err)
		}
		if _, hasNoStatus := o.(*corev1.ConfigMap); hasNoStatus || isClass {
			continue
		}
		deleted := with.GetDeletionTimestamp() != nil
		with.SetResourceVersion(o.GetResourceVersion())
		if err := kube.Status().Update(context.Background(), with); err != nil {
			t.Fatal(err)
		}
		if !deleted {
			continue
		}
		if err := kube.Delete(context.Background(), with); err != nil {
			t.Fatal(err)
		}
	}
}

// publishStates writes the state of each cluster, as the provider does.
func publishStates(t *testing.T, kube client.Client) {
	t.Helper()
	clusters, machines, operations := &v1alpha1.TalosClusterList{}, &v1alpha1.TalosMachineList{}, &v1alpha1.TalosOperationList{}
	if errors.Join(kube.List(t.Context(), clusters), kube.List(t.Context(), machines), kube.List(t.Context(), operations)) != nil {
		return // The scenario refuses lists.
	}
	kit.PublishStates(clusters.Items, machines.Items, operations.Items)
	for _, c := range clusters.Items {
		if err := kube.Status().Update(t.Context(), &c); err != nil {
			t.Fatal(err)
		}
	}
}
