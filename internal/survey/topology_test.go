package survey

import (
	"context"
	"errors"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/meta"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	topology "github.com/maesh/provider-ichor/apis/topology/v1alpha1"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// topologyReader returns the same result for every topology and claim, except that only the paused kind has the annotation.
type topologyReader struct {
	client.Reader
	paused string
	err    error
}

func (r topologyReader) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if r.err == nil && o.GetObjectKind().GroupVersionKind().Kind == r.paused {
		o.SetAnnotations(map[string]string{meta.AnnotationKeyReconciliationPaused: "true"})
	}
	return r.err
}

func TestPausedTopology(t *testing.T) {
	forbidden := kerrors.NewForbidden(schema.GroupResource{}, "prod", errors.New("no role"))
	for name, tc := range map[string]struct {
		owner   string
		reader  topologyReader
		want    pause
		wantErr bool
	}{
		"NotPaused": {owner: topology.KindTopology},
		"Topology":  {owner: topology.KindTopology, reader: topologyReader{paused: topology.KindTopology}, want: pause{paused: "TalosTopology prod-x1"}},
		"Claim": {
			owner: topology.KindLegacyTopology, reader: topologyReader{paused: topology.KindClaim}, want: pause{paused: "TalosTopologyClaim prod"},
		},
		"WithoutTheRole":   {owner: topology.KindTopology, reader: topologyReader{err: forbidden}, want: pause{unreadable: "TalosTopology prod-x1"}},
		"UnknownIsAnError": {owner: topology.KindTopology, reader: topologyReader{err: errors.New("timeout")}, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := &v1alpha1.TalosCluster{
				Labels: map[string]string{labelClaimName: "prod"},
				OwnerReferences: []metav1.OwnerReference{
					{APIVersion: topology.SchemeGroupVersion.String(), Kind: tc.owner, Name: "prod-x1", Controller: new(true)},
				}}
			got, err := pausedTopology(t.Context(), tc.reader, c)
			if got != tc.want || (err != nil) != tc.wantErr {
				t.Errorf("pausedTopology() = %+v, %v; want %+v, error: %t", got, err, tc.want, tc.wantErr)
			}
		})
	}
}
