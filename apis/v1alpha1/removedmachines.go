package v1alpha1

import "strings"

// RemovedMachines returns the UIDs in AnnotationRemovedMachines, oldest first.
func (c *TalosCluster) RemovedMachines() []string {
	return strings.FieldsFunc(c.GetAnnotations()[AnnotationRemovedMachines], func(r rune) bool { return r == ',' })
}
