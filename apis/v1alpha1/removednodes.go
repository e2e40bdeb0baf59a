package v1alpha1

import (
	"slices"
	"strings"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// maxRemovedNodes limits the entries of AnnotationRemovedNodes.
const maxRemovedNodes = 256

// AddRemovedNode records the Node of a machine whose removal was requested at a time, in the annotations of the in-memory object.
func (c *TalosCluster) AddRemovedNode(name string, at time.Time) {
	all := slices.DeleteFunc(c.listIn(AnnotationRemovedNodes), func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
	all = append(all[max(len(all)+1-maxRemovedNodes, 0):], name+"="+at.UTC().Format(time.RFC3339))
	meta.AddAnnotations(c, map[string]string{AnnotationRemovedNodes: strings.Join(all, ",")})
}

// HasRemovedNode reports whether a Node has the name of a removed machine, and was created before that removal.
func (c *TalosCluster) HasRemovedNode(node metav1.Object) bool {
	return slices.ContainsFunc(c.listIn(AnnotationRemovedNodes), func(entry string) bool {
		text, hasName := strings.CutPrefix(entry, node.GetName()+"=")
		if !hasName {
			return false
		}
		at, err := time.Parse(time.RFC3339, text)
		return err == nil && !node.GetCreationTimestamp().After(at)
	})
}
