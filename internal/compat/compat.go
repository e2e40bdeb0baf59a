// Package compat is the only source of the supported Talos versions, their Kubernetes versions and the allowed upgrade steps. It must
// never depend on the state of a machine.
package compat

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos112"
	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos113"
	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos114"
	"k8s.io/apimachinery/pkg/util/version"
)

// A release is a minor version of Talos 1, with the minor versions of Kubernetes 1 that it runs.
type release struct {
	talos, oldest, newest uint64
	// example is a version that exists, for texts.
	example string
	// etcd is the minor version of etcd 3 that its control planes run.
	etcd uint64
}

// releases that work. What a release runs is the word of the machinery, which also renders for it: one that the machinery does
// not know yet has no line here.
var releases = []release{
	{talos112.MajorMinor[1], talos112.MinimumKubernetesVersion.Minor, talos112.MaximumKubernetesVersion.Minor, "v1.12.11", 6},
	{talos113.MajorMinor[1], talos113.MinimumKubernetesVersion.Minor, talos113.MaximumKubernetesVersion.Minor, "v1.13.9", 6},
	{talos114.MajorMinor[1], talos114.MinimumKubernetesVersion.Minor, talos114.MaximumKubernetesVersion.Minor, "v1.14.1", 7},
}

func (r release) String() string {
	return fmt.Sprintf("1.%d (with Kubernetes 1.%d to 1.%d)", r.talos, r.oldest, r.newest)
}

// Newest is a version of the newest Talos that works, and one of the newest Kubernetes that it runs: for whoever has to assume
// something.
func Newest() (talos, kubernetes string) {
	talos = releases[len(releases)-1].example
	return talos, NewestKubernetes(talos)
}

// NewestKubernetes is one of the newest minor version of Kubernetes that a Talos runs; empty for a Talos that does not work.
func NewestKubernetes(talos string) string {
	r, err := releaseOf(talos)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("v1.%d.0", r.newest)
}

// CheckTalos returns an error that names the versions that work, unless this one does.
func CheckTalos(talos string) error {
	_, err := releaseOf(talos)
	return err
}

func releaseOf(talos string) (release, error) {
	v, err := parse(talos)
	if err != nil {
		return release{}, fmt.Errorf("it is not a Talos version such as %s. This version of the provider %s",
			releases[len(releases)-1].example, working())
	}
	for _, r := range releases {
		if v.Major() == 1 && uint64(v.Minor()) == r.talos {
			return r, nil
		}
	}
	return release{}, fmt.Errorf("this version of the provider does not work with Talos %d.%d. It %s", v.Major(), v.Minor(), working())
}

// working lists the versions that work.
func working() string {
	texts := make([]string, 0, len(releases))
	for _, r := range releases {
		texts = append(texts, r.String())
	}
	last := len(texts) - 1
	return "works with Talos " + strings.Join(texts[:last], ", ") + " and " + texts[last]
}

// CheckKubernetes returns an error that says which versions are possible, unless this Talos runs this Kubernetes. Of a Talos that
// does not work, it says nothing.
func CheckKubernetes(talos, kubernetes string) error {
	v, err := parse(kubernetes)
	if err != nil {
		return errors.New("it is not a Kubernetes version such as v1.35.4")
	}
	r, err := releaseOf(talos)
	if err != nil || (v.Major() == 1 && uint64(v.Minor()) >= r.oldest && uint64(v.Minor()) <= r.newest) {
		return nil //nolint:nilerr // A Talos that does not work is judged by CheckTalos.
	}
	return fmt.Errorf("Talos 1.%d runs Kubernetes 1.%d to 1.%d", r.talos, r.oldest, r.newest) //nolint:staticcheck // It is a name.
}

// newestStep is the newest minor version of Kubernetes 1 of which it is known what has to be changed before machines may go there. A new
// cluster may begin with a newer one.
const newestStep = 36

// CheckStep returns an error unless a cluster whose machines run these versions of Kubernetes can be brought to another in one
// step: never back to another minor version, since an older API server may not read what a newer one has written, and one at a time. What
// is no version is judged elsewhere.
func CheckStep(runs []string, declared string) error {
	to, err := parse(declared)
	oldest, newest := bounds(runs)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // See above.
	case to.LessThan(newest) && (to.Major() != newest.Major() || to.Minor() != newest.Minor()):
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Kubernetes v%s runs already and cannot be downgraded. Declare v%s or a newer version", newest, newest)
	case to.Major() != oldest.Major() || to.Minor() > oldest.Minor()+1:
		//nolint:staticcheck // It begins with a name.
		return fmt.Errorf("Kubernetes v%s runs, and can only be upgraded by one minor version at a time. Declare a 1.%d version next, "+
			"and go on when all machines run it",
			oldest, oldest.Minor()+1)
	case to.Minor() > oldest.Minor() && to.Minor() > newestStep:
		return fmt.Errorf("this version of the provider does not know what changes from Kubernetes %d.%d to %d.%d. Upgrade the provider first",
			oldest.Major(), oldest.Minor(), to.Major(), to.Minor())
	}
	return nil
}

// Newer reports whether a is a newer version than b. What is no version is not newer than anything, and nothing is newer than it.
func Newer(a, b string) bool {
	if a == b || b == "" { // As for nearly all of thousands of machines.
		return false
	}
	_, va := bounds([]string{a})
	_, vb := bounds([]string{b})
	return va != nil && vb != nil && vb.LessThan(va)
}

// Minor is the minor version of a version, such as 1.35; empty for what is no version.
func Minor(text string) string {
	v, err := parse(text)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// Oldest of some versions; empty if none of them is one.
func Oldest(all []string) string {
	oldest, _ := bounds(all)
	if oldest == nil {
		return ""
	}
	return "v" + oldest.String()
}

// bounds are the oldest and the newest of some versions; nil if none of them is one.
func bounds(all []string) (oldest, newest *version.Version) {
	for _, text := range all {
		v, err := parse(text)
		if err != nil {
			continue
		}
		if oldest == nil || v.LessThan(oldest) {
			oldest = v
		}
		if newest == nil || newest.LessThan(v) {
			newest = v
		}
	}
	return oldest, newest
}

// whole is a version with all three numbers, as the tags of images have it: without what follows a +.
var whole = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)

func parse(text string) (*version.Version, error) {
	if !whole.MatchString(text) {
		return nil, fmt.Errorf("%q is no version", text)
	}
	return version.ParseSemantic(text)
}

// beside is the first version of Talos that installs another one beside itself while it runs.
var beside = version.MustParseSemantic("v1.13.0")

// UpgradesWithReboot reports whether a Talos installs another version only in the call that reboots the machine.
func UpgradesWithReboot(talos string) bool {
	v, err := parse(talos)
	return err == nil && v.LessThan(beside)
}
