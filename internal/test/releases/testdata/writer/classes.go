package main

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/topology"
)

// This file writes the data of hardware pins, failed changes and VMs, which the first two releases do not have.
func init() { writers = append(writers, writeHardwarePins, writeFailedChange, writeVMRecord) }

func writeHardwarePins() {
	const uuid, address = "03000200-0400-0500-0006-000700080009", "52:54:00:AB:CD:EF"
	inName, inAnnotation, inSpec := &v1alpha1.TalosMachine{}, &v1alpha1.TalosMachine{}, &v1alpha1.TalosMachine{}
	meta.SetExternalName(inName, v1alpha1.QualifyUUID(uuid, address))
	meta.SetExternalName(inAnnotation, uuid)
	meta.AddAnnotations(inAnnotation, map[string]string{v1alpha1.AnnotationHardwareAddress: address})
	inSpec.Spec.ForProvider.UUID, inSpec.Spec.ForProvider.HardwareAddress = uuid, address
	var pins []map[string]any
	for _, m := range []*v1alpha1.TalosMachine{inName, inAnnotation, inSpec} {
		pins = append(pins, map[string]any{"Machine": m, "UUID": m.PinnedUUID(), "HardwareAddress": m.PinnedHardwareAddress()})
	}
	write("pins", pins)
}

func writeFailedChange() {
	c := &v1alpha1.TalosCluster{}
	check(c.SetFailedChange(filled[v1alpha1.FailedChange]()))
	write("record-failed-change", c.GetAnnotations())
}

func writeVMRecord() {
	var records []topology.Record
	for _, phase := range []topology.Phase{topology.Pending, topology.Attached, topology.Retiring} {
		r := filled[topology.Record]()
		r.Phase = phase
		records = append(records, r)
	}
	write("vms", records)
}
