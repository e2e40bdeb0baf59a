package e2e

import (
	"strings"
	"testing"

	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

func TestCheckWrites(t *testing.T) {
	cluster := func(version string, size int64, healthy string) managedResources {
		c := &v1alpha1.TalosCluster{}
		c.SetResourceVersion(version)
		c.SetConditions(xpv2.Available())
		c.Status.AtProvider.Etcd.Members = []v1alpha1.EtcdMemberObservation{{ID: "a1", DatabaseMiB: size, Healthy: healthy}}
		return managedResources{"TalosCluster three": c}
	}
	for name, tc := range map[string]struct {
		after       managedResources
		wantResized bool
		wantErr     string
	}{
		"NoWrite":        {after: cluster("1", 3, "yes")},
		"Size":           {after: cluster("2", 4, "yes"), wantResized: true},
		"SizeAndHealth":  {after: cluster("2", 4, "unknown"), wantErr: "unknown"},
		"RevertedChange": {after: cluster("3", 3, "yes"), wantErr: "without a lasting change"},
		"NewObject":      {after: managedResources{"TalosMachine w-1": &v1alpha1.TalosMachine{}}, wantErr: "w-1 was created"},
	} {
		t.Run(name, func(t *testing.T) {
			resized, err := checkWrites(cluster("1", 3, "yes"), tc.after)
			if resized != tc.wantResized || (err == nil) != (tc.wantErr == "") || (err != nil && !strings.Contains(err.Error(), tc.wantErr)) {
				t.Errorf("checkWrites() = %t, %v; want %t, %q", resized, err, tc.wantResized, tc.wantErr)
			}
		})
	}
}
