package v1alpha1

import (
	"slices"
	"strings"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
)

// maxRemovedMachines limits the entries of AnnotationRemovedMachines and AnnotationUnwipedMachines.
const maxRemovedMachines = 32

// listIn returns the entries of an annotation that are separated by commas.
func (c *TalosCluster) listIn(annotation string) []string {
	return strings.FieldsFunc(c.GetAnnotations()[annotation], func(r rune) bool { return r == ',' })
}

func (c *TalosCluster) addTo(annotation, entry string) {
	if all := c.listIn(annotation); !slices.Contains(all, entry) {
		meta.AddAnnotations(c, map[string]string{annotation: strings.Join(append(all[max(len(all)+1-maxRemovedMachines, 0):], entry), ",")})
	}
}

// RemovedMachines returns the UIDs in AnnotationRemovedMachines, oldest first.
func (c *TalosCluster) RemovedMachines() []string { return c.listIn(AnnotationRemovedMachines) }

// AddRemovedMachine adds a UID to AnnotationRemovedMachines of the in-memory object.
func (c *TalosCluster) AddRemovedMachine(uid string) { c.addTo(AnnotationRemovedMachines, uid) }

// IsUnwiped reports whether AnnotationUnwipedMachines has a UUID.
func (c *TalosCluster) IsUnwiped(uuid string) bool {
	return slices.Contains(c.listIn(AnnotationUnwipedMachines), strings.ToLower(uuid))
}

// AddUnwiped adds a UUID to AnnotationUnwipedMachines of the in-memory object.
func (c *TalosCluster) AddUnwiped(uuid string) {
	c.addTo(AnnotationUnwipedMachines, strings.ToLower(uuid))
}

// RemoveUnwiped removes a UUID from AnnotationUnwipedMachines of the in-memory object.
func (c *TalosCluster) RemoveUnwiped(uuid string) {
	others := slices.DeleteFunc(c.listIn(AnnotationUnwipedMachines), func(entry string) bool { return strings.EqualFold(entry, uuid) })
	if meta.RemoveAnnotations(c, AnnotationUnwipedMachines); len(others) > 0 {
		meta.AddAnnotations(c, map[string]string{AnnotationUnwipedMachines: strings.Join(others, ",")})
	}
}
