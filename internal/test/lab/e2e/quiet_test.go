package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// A replay serves one TalosCluster. A watch from its listed version starts the events, each of which increments that version.
type replay struct {
	client.WithWatch
	listed *v1alpha1.TalosCluster
	events []watch.Event
}

// lost is the type of an event that the watch never delivers.
const lost watch.EventType = "LOST"

func (r replay) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if l, ok := list.(*v1alpha1.TalosClusterList); ok {
		l.ResourceVersion, l.Items = r.listed.ResourceVersion, []v1alpha1.TalosCluster{*r.listed.DeepCopy()}
	}
	return nil
}

func (r replay) Watch(_ context.Context, _ client.ObjectList, opts ...client.ListOption) (watch.Interface, error) {
	if v := (&client.ListOptions{}).ApplyOptions(opts).AsListOptions().ResourceVersion; v != r.listed.ResourceVersion {
		return nil, fmt.Errorf("the watch starts at version %q", v)
	}
	w := watch.NewRaceFreeFake()
	for i, e := range r.events {
		r.listed.ResourceVersion = strconv.Itoa(i + 2)
		if o, ok := e.Object.(client.Object); ok {
			o.SetResourceVersion(r.listed.ResourceVersion)
		}
		if e.Type != lost {
			w.Action(e.Type, e.Object)
		}
	}
	return w, nil
}

func TestCheckNoWrites(t *testing.T) {
	cluster := func(first, second int64, healthy string) *v1alpha1.TalosCluster {
		c := &v1alpha1.TalosCluster{ResourceVersion: "1"}
		c.Status.AtProvider.Etcd.Members = []v1alpha1.EtcdMemberObservation{
			{ID: "a1", DatabaseMiB: first, Healthy: healthy}, {ID: "b2", DatabaseMiB: second},
		}
		return c
	}
	write := func(first, second int64, healthy string) watch.Event {
		return watch.Event{Type: watch.Modified, Object: cluster(first, second, healthy)}
	}
	for name, tc := range map[string]struct {
		events  []watch.Event
		wantErr string
	}{
		"NoWrite":               {},
		"OneSizePerMember":      {events: []watch.Event{write(4, 3, "yes"), write(4, 4, "yes")}},
		"SecondSize":            {[]watch.Event{write(4, 3, "yes"), write(3, 3, "yes")}, "DatabaseMiB"},
		"UnknownSize":           {[]watch.Event{write(0, 3, "yes")}, "DatabaseMiB"},
		"SizeAndHealth":         {[]watch.Event{write(4, 3, "unknown")}, "unknown"},
		"RevertedChangeAndSize": {[]watch.Event{write(3, 3, "unknown"), write(3, 3, "yes"), write(4, 3, "yes")}, "unknown"},
		"WriteWithoutChange":    {[]watch.Event{write(3, 3, "yes")}, "was written"},
		"Created":               {[]watch.Event{{Type: watch.Added, Object: cluster(3, 3, "yes")}}, "ADDED"},
		"Deleted":               {[]watch.Event{{Type: watch.Deleted, Object: cluster(3, 3, "yes")}}, "DELETED"},
		"FailedWatch":           {[]watch.Event{{Type: watch.Error, Object: &metav1.Status{Message: "too old"}}}, "too old"},
		"StalledWatch":          {[]watch.Event{{Type: lost}}, "did not report"},
		"ClosedWatch":           {[]watch.Event{{}}, "ended early"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kube := replay{listed: cluster(3, 3, "yes"), events: tc.events}
				err := checkNoWrites(t.Context(), kube, &v1alpha1.TalosClusterList{}, time.Minute)
				if (err == nil) != (tc.wantErr == "") || (err != nil && !strings.Contains(err.Error(), tc.wantErr)) {
					t.Errorf("checkNoWrites() = %v, want %q", err, tc.wantErr)
				}
			})
		})
	}
}
