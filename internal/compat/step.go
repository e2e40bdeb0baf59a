package compat

import (
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"
)

// CheckTalosStep returns an error unless machines that run these versions of Talos get to another one by declaring it: never back, and one
// minor version at a time, as upgrades of Talos are tested. The installer of every version that works accepts such a step. What is no
// version is judged elsewhere.
func CheckTalosStep(runs []string, declared string) error {
	to, err := parse(declared)
	oldest, newest := bounds(runs)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // See above.
	case to.LessThan(newest):
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Talos v%s runs already, and a declaration turns no machine back. Declare v%s or a newer version. To go back "+
			"nevertheless, pause the rollout, create a TalosOperation of kind Rollback with spec.rollback.talosVersion: v%s, and declare that "+
			"version when all machines run it%s", newest, newest, to, etcdGoesFirst(newest, to))
	case to.Major() != oldest.Major() || to.Minor() > oldest.Minor()+1:
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Talos v%s runs, and can only be upgraded by one minor version at a time. %s", oldest, next(oldest))
	}
	return nil
}

// next is how machines get to the minor version after the one that they run.
func next(runs *version.Version) string {
	minor := fmt.Sprintf("%d.%d", runs.Major(), runs.Minor()+1)
	r, err := releaseOf("v" + minor + ".0")
	if err != nil {
		return fmt.Sprintf("Upgrade all machines to Talos %s by hand first, with talosctl upgrade: this version of the provider does not "+
			"work with it", minor)
	}
	return fmt.Sprintf("Declare a %s version next, such as %s, and go on when all machines run it", minor, r.example)
}

// etcdGoesFirst says what has to happen before control planes go back to a Talos whose etcd cannot read what the newer one has written;
// empty if it can.
func etcdGoesFirst(from, to *version.Version) string {
	newer, err := releaseOf(from.String())
	if err != nil {
		return ""
	}
	older, err := releaseOf(to.String())
	if err != nil || older.etcd == newer.etcd {
		return ""
	}
	return fmt.Sprintf(". Before the first control plane goes back, take a snapshot of etcd, and downgrade etcd: talosctl etcd downgrade "+
		"enable 3.%d. Wait until talosctl etcd status shows that storage version for all members, or etcd will not start there", older.etcd)
}

// ChangesEtcd reports whether another Talos brings an etcd whose data the one before cannot read. One that is not known may.
func ChangesEtcd(from, to string) bool {
	older, err := releaseOf(from)
	if err != nil {
		return true
	}
	newer, err := releaseOf(to)
	return err != nil || older.etcd != newer.etcd
}

// Etcd is the minor version of etcd that comes with a version of Talos, such as 3.6; empty if that is not known.
func Etcd(talos string) string {
	r, err := releaseOf(talos)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("3.%d", r.etcd)
}

// CheckTalosUnder returns an error unless a Talos runs the versions of Kubernetes that a cluster runs. Talos is upgraded first, and its
// installer refuses a machine whose Kubernetes it would not run.
func CheckTalosUnder(kubernetes []string, talos string) error {
	r, err := releaseOf(talos)
	oldest, newest := bounds(kubernetes)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // A Talos that does not work is judged by CheckTalos.
	case uint64(oldest.Minor()) < r.oldest:
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Kubernetes v%s runs, and Talos 1.%d runs Kubernetes 1.%d to 1.%d. Declare a Kubernetes 1.%d version with the Talos "+
			"that runs first, and go on when all machines run it", oldest, r.talos, r.oldest, r.newest, oldest.Minor()+1)
	case uint64(newest.Minor()) > r.newest:
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Kubernetes v%s runs, and Talos 1.%d runs Kubernetes 1.%d to 1.%d. Declare a newer Talos",
			newest, r.talos, r.oldest, r.newest)
	}
	return nil
}

// CheckKubernetesOn returns an error unless every Talos that machines run also runs a version of Kubernetes. Until all have been upgraded,
// those that are behind would refuse it.
func CheckKubernetesOn(talos []string, kubernetes string) error {
	to, err := parse(kubernetes)
	if err != nil {
		return nil //nolint:nilerr // What is no version is judged by CheckKubernetes.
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
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Talos %s still runs, and runs Kubernetes 1.%d to 1.%d. Declare a 1.%d version for now, and go on when all machines "+
			"run a newer Talos", runs, r.oldest, r.newest, possible)
	}
	return nil
}
