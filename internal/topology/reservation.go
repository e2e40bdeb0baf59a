package topology

import (
	"cmp"
	"encoding/json"
	"hash/crc32"
	"maps"
	"net/url"
	"slices"
	"strings"

	fnv1 "github.com/crossplane/function-sdk-go/proto/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/planner"
)

// requiredReservations names the requirement for the reservations in all namespaces. requiredAssigned is the prefix for the VMs of a kind
// that have an assigned address: a teardown deletes reservations at once, and VMs later.
const requiredReservations, requiredAssigned = "reservations", "assigned-"

// requireReservations adds the requirements for the other users of the addresses that the topology may reserve. VMs are large, so they
// are requested only while a new one is needed.
func requireReservations(in *Input, p Plan, all map[string]*fnv1.ResourceSelector) {
	if !in.HasRanges {
		return
	}
	reserved := map[string]string{topology.LabelReservation: "true"}
	all[requiredReservations] = selectByLabels("v1", "ConfigMap", nil, reserved)
	if len(p.Problems) == 0 && !slices.ContainsFunc(p.Instances, func(m *planner.Instance) bool { return m.New }) {
		return
	}
	for class, kind := range in.VMKinds {
		all[requiredAssigned+class] = selectByLabels(kind.APIVersion, kind.Kind, nil, reserved)
	}
}

// readReservations reads the addresses that other topologies use, and notes which reservations of this topology the query has returned.
func (in *Input) readReservations(req *fnv1.RunFunctionRequest) {
	required := req.GetRequiredResources()
	for key, found := range required {
		if key != requiredReservations && !strings.HasPrefix(key, requiredAssigned) {
			continue
		}
		for _, item := range found.GetItems() {
			u, r := &unstructured.Unstructured{Object: item.GetResource().AsMap()}, Record{}
			// Tenants cannot write an object that has both the label of a class and a record.
			if json.Unmarshal([]byte(u.GetAnnotations()[topology.AnnotationRecord]), &r) != nil || u.GetLabels()[topology.LabelClass] == "" {
				continue
			}
			_, knowsVMs := required[requiredAssigned+r.Class]
			if u.GetNamespace() != in.Owner.Namespace || u.GetLabels()[topology.LabelTopology] != in.Owner.Base() || isEarlier(u, in.Owner.UID) {
				in.HeldAddresses[r.AssignedAddress] = true
			} else if key == requiredReservations && knowsVMs {
				in.ListedReservations[u.GetName()] = r.AssignedAddress
			}
		}
	}
}

// observeReservations adds the reservations to the input of the planner.
func (in *Input) observeReservations(o *planner.Observed) {
	o.Held, o.Seed = map[string]bool{}, int(crc32.ChecksumIEEE([]byte(in.Owner.Namespace+"/"+in.Owner.Name))>>1)
	maps.Copy(o.Held, in.HeldAddresses)
	if endpoint, err := url.Parse(cmp.Or(in.Spec.Endpoint, in.Cluster.Endpoint)); err == nil {
		o.Held[endpoint.Hostname()] = true // It may be a virtual IP.
	}
	o.Reservations = map[string]planner.Reservation{}
	for name, r := range in.Reservations {
		isListed := in.ListedReservations[reservationName(in, name)] == r.AssignedAddress
		o.Reservations[name] = planner.Reservation{Placement: r.Placement, IsListed: isListed}
	}
}

func reservationName(in *Input, machine string) string { return machineName(in, machine) + "-address" }

// renderReservations adds a ConfigMap for each assigned address. It exists before the VM, and while the topology observes the VM or its
// TalosMachine.
func renderReservations(in *Input, p Plan, objects map[string]object) error {
	for _, v := range p.VMs {
		if v.AssignedAddress == "" {
			continue
		}
		seen, r := in.Reservations[v.Name], Record{Class: v.Record.Class, Pool: v.Record.Pool, Placement: v.Placement}
		if r.Class == "" {
			r = seen.Record // Only its reservation supplies the address of a machine without a VM.
		}
		r.Object = map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "data": map[string]any{"address": v.AssignedAddress}}
		u, err := renderRecorded(in, reservationName(in, v.Name), r, map[string]string{topology.LabelReservation: "true"})
		if err != nil {
			return err
		}
		objects[prefixReservation+v.Name] = object{u, seen != nil}
	}
	return nil
}
