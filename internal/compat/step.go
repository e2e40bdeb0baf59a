package compat

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/version"
)

// CheckTalosStep returns an error unless machines that run the given Talos versions can be upgraded to the desired version. It rejects
// downgrades, and allows one minor version at a time, because Talos tests only those upgrades. The installer of every supported version
// accepts such a step. Invalid versions are ignored here and validated elsewhere.
func CheckTalosStep(runs []string, desired string) error {
	to, err := parse(desired)
	oldest, newest := versionRange(runs)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // Invalid versions are validated elsewhere.
	case to.LessThan(newest):
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Talos v%s is already running, and changing the spec does not downgrade machines. Set the version to v%s or "+
			"newer. To roll back instead, pause the rollout, create a TalosOperation of kind Rollback with spec.rollback.talosVersion: "+
			"v%s, and set that version in the spec when all machines run it%s", newest, newest, to, etcdDowngradeAdvice(newest, to))
	case to.Major() != oldest.Major() || to.Minor() > oldest.Minor()+1:
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Talos v%s is running and can only be upgraded by one minor version at a time. %s", oldest, nextMinorAdvice(oldest))
	}
	return nil
}

// oldestBeforeEtcd37 is the first Talos version with etcd 3.6.11, which etcd requires on all members before a rolling upgrade to 3.7.
const oldestBeforeEtcd37 = "v1.13.1"

// CheckEtcdStep returns an error if an upgrade to the desired Talos version would start with an etcd that is too old for it. It accepts
// an upgrade that has already started, because the spec cannot return to the earlier minor version.
func CheckEtcdStep(runs []string, desired string) error {
	// CheckTalosStep covers earlier minor versions.
	oldest := Oldest(slices.DeleteFunc(slices.Clone(runs), func(v string) bool { return Minor(v) != "1.13" }))
	hasStarted := slices.ContainsFunc(runs, func(v string) bool { return Etcd(v) == "3.7" })
	if Etcd(desired) != "3.7" || hasStarted || !Newer(oldestBeforeEtcd37, oldest) {
		return nil
	}
	return fmt.Errorf("the etcd of Talos %s is too old for an upgrade to the etcd of Talos %s. Set the version to %s or a later 1.13 "+
		"version first, and continue when all machines run it", oldest, desired, oldestBeforeEtcd37)
}

// nextMinorAdvice returns instructions for upgrading to the next Talos minor version.
func nextMinorAdvice(runs *version.Version) string {
	minor := fmt.Sprintf("%d.%d", runs.Major(), runs.Minor()+1)
	r, err := releaseOf("v" + minor + ".0")
	if err != nil {
		return fmt.Sprintf("Upgrade all machines to Talos %s manually first, with talosctl upgrade: this provider version does not "+
			"support that release", minor)
	}
	return fmt.Sprintf("Set a %s version next, such as %s, and continue when all machines run it", minor, r.patch)
}

// etcdDowngradeAdvice returns the instructions for downgrading etcd before a Talos rollback. It returns an empty string if both Talos
// versions include the same etcd minor version.
func etcdDowngradeAdvice(from, to *version.Version) string {
	newer, older := Etcd(from.String()), Etcd(to.String())
	if newer == "" || older == "" || older == newer {
		return ""
	}
	return fmt.Sprintf(". Before you roll back the first control plane node, take an etcd snapshot, and downgrade etcd: talosctl "+
		"etcd downgrade enable %s. Wait until talosctl etcd status shows that storage version for all members, or etcd will not start "+
		"after the rollback", older)
}

// HasStockInstaller reports whether an installer without customizations is published for a Talos version. From Talos 1.14 on, installers
// come only from an Image Factory.
func HasStockInstaller(talos string) bool { return Minor(talos) != "1.14" && Newer("v1.14.0", talos) }

// ChangesEtcd reports whether two Talos versions include different etcd minor versions, in which case the older etcd cannot read the data
// of the newer one. That is assumed for an unsupported version, unless both have the same minor version.
func ChangesEtcd(from, to string) bool {
	return Minor(from) == "" || (Minor(from) != Minor(to) && (Etcd(from) == "" || Etcd(from) != Etcd(to)))
}

// HasOlderEtcd reports whether a Talos version includes an older etcd minor version than another. Such a member cannot join a cluster in
// which all members have the newer version.
func HasOlderEtcd(talos, than string) bool { return Newer(than, talos) && ChangesEtcd(talos, than) }

// Etcd returns the etcd minor version that a Talos version includes, such as 3.6, or an empty string if it is unknown.
func Etcd(talos string) string {
	r, err := releaseOf(talos)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("3.%d", r.etcd)
}

// CheckTalosUnder returns an error unless the Talos version supports all Kubernetes versions that the cluster runs. Talos is upgraded
// before Kubernetes, and its installer rejects a machine with an unsupported Kubernetes version.
func CheckTalosUnder(kubernetes []string, talos string) error {
	r, err := releaseOf(talos)
	oldest, newest := versionRange(kubernetes)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // CheckTalos reports an unsupported Talos version.
	case uint64(oldest.Minor()) < r.oldest:
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Kubernetes v%s is running, but Talos 1.%d supports Kubernetes 1.%d to 1.%d. Set a Kubernetes 1.%d version "+
			"with the current Talos version first, and continue when all machines run it", oldest, r.talos, r.oldest, r.newest, oldest.Minor()+1)
	case uint64(newest.Minor()) > r.newest:
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Kubernetes v%s is running, but Talos 1.%d supports Kubernetes 1.%d to 1.%d. Set a newer Talos version",
			newest, r.talos, r.oldest, r.newest)
	}
	return nil
}

// CheckKubernetesOn returns an error unless every running Talos version supports the Kubernetes version. Machines that still run an older
// Talos version would otherwise reject the configuration.
func CheckKubernetesOn(talos []string, kubernetes string) error {
	to, err := parse(kubernetes)
	if err != nil {
		return nil //nolint:nilerr // CheckKubernetes reports an invalid version.
	}
	for _, runs := range talos {
		if CheckKubernetes(runs, kubernetes) == nil {
			continue
		}
		r, err := releaseOf(runs)
		if err != nil {
			return err
		}
		possible := r.newest
		if uint64(to.Minor()) < r.oldest {
			possible = r.oldest
		}
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Talos %s is still running and supports Kubernetes 1.%d to 1.%d. Set a 1.%d version for now, and continue "+
			"when all machines run a newer Talos version", runs, r.oldest, r.newest, possible)
	}
	return nil
}
