package preview

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/talos/machineconfig"
	"github.com/maesh/provider-ichor/internal/topology/roster"
)

const (
	// readAhead is the number of bytes that the decoder inspects to distinguish YAML from JSON.
	readAhead = 4096
	// maxDocument is the request limit of the Kubernetes API server.
	maxDocument = 3 << 20
	// maxInput and maxDocuments leave ample room for the TalosMachines of the largest cluster.
	maxInput     = 32 << 20
	maxDocuments = 50_000
)

// Files holds the objects that were loaded from YAML documents. Kinds of other providers are ignored.
type Files struct {
	Clusters []*v1alpha1.TalosCluster
	Machines []*v1alpha1.TalosMachine
	// Complete marks the clusters whose machines are all listed in the files. Any other machine of such a cluster was removed from the spec.
	Complete map[string]bool

	// composed is the estimated size of the objects that all topologies compose.
	composed int
}

// Load reads YAML or JSON documents. It checks the sizes of all documents before it parses any of them.
func Load(r io.Reader) (*Files, error) {
	documents, err := splitDocuments(r)
	if err != nil {
		return nil, fmt.Errorf("cannot read the YAML: %w", err)
	}
	f := &Files{Complete: map[string]bool{}}
	for i, data := range documents {
		if err := machineconfig.CheckAliases(data); err != nil {
			return nil, fmt.Errorf("cannot read YAML document %d: %w", i+1, err)
		}
		if err := f.decode(data); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// split returns the documents of the input, unless it exceeds a limit.
func splitDocuments(r io.Reader) ([][]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxInput+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxInput {
		return nil, fmt.Errorf("the input is larger than %d MiB", maxInput>>20)
	}
	var all [][]byte
	for reader := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(data))); ; {
		document, err := reader.Read()
		switch {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		case len(document) > maxDocument:
			return nil, fmt.Errorf("document %d is larger than %d MiB", len(all)+1, maxDocument>>20)
		case len(all) == maxDocuments:
			return nil, fmt.Errorf("the input has more than %d documents", maxDocuments)
		}
		all = append(all, document)
	}
}

// decode adds the objects of one document. A JSON document may hold several.
func (f *Files) decode(document []byte) error {
	for d := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(document), readAhead); ; {
		u := &unstructured.Unstructured{}
		err := d.Decode(&u.Object)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot read the YAML: %w", err)
		}
		if err := f.add(u); err != nil {
			return fmt.Errorf("cannot read %s %q: %w", u.GetKind(), u.GetName(), err)
		}
	}
}

func (f *Files) add(u *unstructured.Unstructured) error {
	convert := runtime.DefaultUnstructuredConverter.FromUnstructured
	switch u.GroupVersionKind().GroupKind().String() {
	case v1alpha1.TalosClusterKind + "." + v1alpha1.Group:
		c := &v1alpha1.TalosCluster{}
		f.Clusters = append(f.Clusters, c)
		return convert(u.Object, c)
	case v1alpha1.TalosMachineKind + "." + v1alpha1.Group:
		m := &v1alpha1.TalosMachine{}
		f.Machines = append(f.Machines, m)
		return convert(u.Object, m)
	case topology.KindTopology + "." + topology.Group, topology.KindClaim + "." + topology.Group:
		t := &topology.TalosTopology{}
		if err := convert(u.Object, t); err != nil {
			return err
		}
		size := roster.Size(t.GetName(), t.Spec)
		if f.composed += size; size >= roster.MaxMeasured || f.composed > maxInput {
			return fmt.Errorf("it composes more than %d MiB, or all topologies together compose more than %d MiB",
				roster.MaxMeasured>>20, maxInput>>20)
		}
		f.compose(t)
	}
	return nil
}

// compose expands a topology into a cluster and its machines, as the composition function does.
func (f *Files) compose(t *topology.TalosTopology) {
	c := &v1alpha1.TalosCluster{}
	c.SetNamespace(t.GetNamespace())
	c.SetName(t.GetName())
	c.Spec.ForProvider = roster.Cluster(t.Spec)
	f.Clusters, f.Complete[t.GetName()] = append(f.Clusters, c), true
	for _, declared := range roster.List(t.Spec) {
		m := &v1alpha1.TalosMachine{}
		m.SetNamespace(t.GetNamespace())
		m.SetName(t.GetName() + "-" + declared.Name)
		m.Spec.ForProvider = declared.Parameters
		m.Spec.ForProvider.ClusterRef = &v1alpha1.ClusterReference{Name: t.GetName()}
		f.Machines = append(f.Machines, m)
	}
	for _, p := range t.Spec.Pools {
		if p.From != nil { // The machines of this pool are allocated from an inventory later.
			f.Complete[t.GetName()] = false
		}
	}
}

// Overlay returns the objects of one cluster that would result from applying the files to the existing objects.
func (f *Files) Overlay(is ClusterObjects, cluster string) ClusterObjects {
	after := ClusterObjects{Cluster: is.Cluster, Machines: map[string]*v1alpha1.TalosMachine{}}
	for _, c := range f.Clusters {
		if c.GetName() != cluster {
			continue
		}
		after.Cluster = c.DeepCopy()
		if is.Cluster != nil { // The observed state determines the format of the rendered configuration.
			after.Cluster.Status, after.Cluster.Annotations = is.Cluster.Status, is.Cluster.Annotations
		}
	}
	if !f.Complete[cluster] {
		for name, m := range is.Machines {
			after.Machines[name] = m
		}
	}
	for _, m := range f.Machines {
		if m.ClusterName() == cluster {
			after.Machines[m.GetName()] = m
		}
	}
	return after
}

// Names returns the sorted names of the clusters that the files refer to.
func (f *Files) Names() []string {
	var all []string
	for _, c := range f.Clusters {
		all = append(all, c.GetName())
	}
	for _, m := range f.Machines {
		all = append(all, m.ClusterName())
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return name == "" })
}
