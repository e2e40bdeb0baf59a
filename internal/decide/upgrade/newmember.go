package upgrade

import (
	"cmp"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/decide/etcd"
	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A NewMember is a control plane that is about to get its first configuration. If it brings a newer etcd version, its join is a step of an
// etcd upgrade.
type NewMember struct {
	// Talos is the version that the machine will run. Members lists the versions of the control planes that have joined.
	Talos   string
	Members []string
	// ExperimentalArgs are the experimental etcd flags in its configuration.
	ExperimentalArgs []string
}

// Check applies the rules of an etcd upgrade. It reports whether the join must wait for a snapshot, which needs an available etcd.
// Otherwise a control plane is configured only if no machine has etcd data.
func (n NewMember) Check(f facts.Cluster) (needsSnapshot bool, err error) {
	oldest := compat.Oldest(n.Members)
	if !compat.HasOlderEtcd(oldest, n.Talos) {
		return false, nil
	}
	err = cmp.Or(compat.CheckEtcdStep(n.Members, n.Talos), CheckEtcdArgs(oldest, n.Talos, n.ExperimentalArgs))
	return etcd.HealthOf(f).IsAvailable() && f.TakenAt.Sub(f.LastSnapshot) >= facts.MaxSnapshotAge, err
}

// IsVersion reports whether the tag of an image is a version.
func IsVersion(tag string) bool { return compat.Minor(tag) != "" }
