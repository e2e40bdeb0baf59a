// Package compat is the only source of the supported Talos versions, their Kubernetes versions and the allowed upgrade steps. It must
// never depend on the state of a machine.
package compat

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos112"
	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos113"
	"github.com/siderolabs/talos/pkg/machinery/compatibility/talos114"
	"k8s.io/apimachinery/pkg/util/version"
)

// A release is a Talos 1.x minor version and the range of Kubernetes 1.x minor versions that it supports.
type release struct {
	talos, oldest, newest uint64
	// patch is the version that a path and a new cluster use by default.
	patch string
	// etcd is the etcd 3.x minor version that the release includes.
	etcd uint64
}

// releases lists the supported Talos releases. The Kubernetes ranges come from the Talos machinery module, which also generates the
// machine configuration. docs/development/new-versions.md explains how to add a release.
var releases = []release{
	{talos112.MajorMinor[1], talos112.MinimumKubernetesVersion.Minor, talos112.MaximumKubernetesVersion.Minor, "v1.12.11", 6},
	{talos113.MajorMinor[1], talos113.MinimumKubernetesVersion.Minor, talos113.MaximumKubernetesVersion.Minor, "v1.13.9", 6},
	{talos114.MajorMinor[1], talos114.MinimumKubernetesVersion.Minor, talos114.MaximumKubernetesVersion.Minor, "v1.14.1", 7},
}

// kubernetesPatches has the version of each supported Kubernetes 1.x minor version that a path and a new cluster use by default.
var kubernetesPatches = []string{"v1.30.14", "v1.31.14", "v1.32.13", "v1.33.13", "v1.34.5", "v1.35.12", "v1.36.8", "v1.37.4"}

func (r release) String() string {
	return fmt.Sprintf("1.%d (with Kubernetes 1.%d to 1.%d)", r.talos, r.oldest, r.newest)
}

// Newest returns a version of the newest supported Talos release, and of the newest Kubernetes release that it supports. Callers use them
// as defaults.
func Newest() (talos, kubernetes string) {
	talos = releases[len(releases)-1].patch
	return talos, NewestKubernetes(talos)
}

// NewestKubernetes returns a version of the newest Kubernetes release that a Talos version supports. It returns an empty string for an
// unsupported Talos version.
func NewestKubernetes(talos string) string {
	r, err := releaseOf(talos)
	if err != nil {
		return ""
	}
	return withMinor(fmt.Sprintf("1.%d", r.newest), kubernetesPatches)
}

// Unsupported names the newest running versions that are newer than every supported one, such as "Talos v1.15.0". It is empty if there
// are none.
func Unsupported(r Running) string {
	var all []string
	talos, kubernetes := Newest()
	if v := Latest(slices.Concat(r.Talos, r.PinnedTalos)); HasNewerMinor(v, talos) {
		all = append(all, "Talos "+v)
	}
	if v := Latest(r.Kubernetes); HasNewerMinor(v, kubernetes) {
		all = append(all, "Kubernetes "+v)
	}
	return strings.Join(all, " and ")
}

// CheckTalos returns an error that lists the supported versions if the Talos version is not supported.
func CheckTalos(talos string) error {
	_, err := releaseOf(talos)
	return err
}

func releaseOf(talos string) (release, error) {
	v, err := parse(talos)
	if err != nil {
		return release{}, fmt.Errorf("it is not a Talos version such as %s. This provider version %s",
			releases[len(releases)-1].patch, describeSupported())
	}
	for _, r := range releases {
		if v.Major() == 1 && uint64(v.Minor()) == r.talos {
			return r, nil
		}
	}
	return release{}, fmt.Errorf("this provider version does not support Talos %d.%d. It %s", v.Major(), v.Minor(), describeSupported())
}

// describeSupported lists the supported versions as the predicate of a sentence.
func describeSupported() string {
	texts := make([]string, 0, len(releases))
	for _, r := range releases {
		texts = append(texts, r.String())
	}
	last := len(texts) - 1
	return "supports Talos " + strings.Join(texts[:last], ", ") + " and " + texts[last]
}

// CheckKubernetes returns an error with the supported range if the Talos version does not support the Kubernetes version. It does not
// report an unsupported Talos version.
func CheckKubernetes(talos, kubernetes string) error {
	v, err := parse(kubernetes)
	if err != nil {
		return errors.New("it is not a Kubernetes version such as v1.35.4")
	}
	r, err := releaseOf(talos)
	if err != nil || (v.Major() == 1 && uint64(v.Minor()) >= r.oldest && uint64(v.Minor()) <= r.newest) {
		return nil //nolint:nilerr // CheckTalos reports an unsupported Talos version.
	}
	return fmt.Errorf("Talos 1.%d supports Kubernetes 1.%d to 1.%d", r.talos, r.oldest, r.newest) //nolint:staticcheck // Proper noun.
}

// CheckStep returns an error unless a cluster that runs the given Kubernetes versions can move to the desired version in one step.
// Upgrades advance one minor version at a time. Minor version downgrades are rejected, because an older API server may be unable to read
// newer data. Invalid versions are ignored here and validated elsewhere.
func CheckStep(runs []string, desired string) error {
	to, err := parse(desired)
	oldest, newest := versionRange(runs)
	switch {
	case err != nil || newest == nil:
		return nil //nolint:nilerr // Invalid versions are validated elsewhere.
	case to.LessThan(newest) && (to.Major() != newest.Major() || to.Minor() != newest.Minor()):
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Kubernetes v%s is already running and cannot be downgraded. Set the version to v%s or newer", newest, newest)
	case to.Major() != oldest.Major() || to.Minor() > oldest.Minor()+1:
		//nolint:staticcheck // The message starts with a proper noun.
		return fmt.Errorf("Kubernetes v%s is running and can only be upgraded by one minor version at a time. Set a 1.%d version next, "+
			"and continue when all machines run it",
			oldest, oldest.Minor()+1)
	}
	return nil
}

// Newer reports whether version a is newer than version b. It returns false if either version is invalid.
func Newer(a, b string) bool {
	if a == b || b == "" { // Fast path: in a large cluster, nearly all comparisons end here.
		return false
	}
	_, va := versionRange([]string{a})
	_, vb := versionRange([]string{b})
	return va != nil && vb != nil && vb.LessThan(va)
}

// HasNewerMinor reports whether version a has a newer minor version than b. Either may lack its patch version.
func HasNewerMinor(a, b string) bool {
	x, errX := version.ParseMajorMinor(a)
	y, errY := version.ParseMajorMinor(b)
	return errX == nil && errY == nil && x.GreaterThan(y)
}

// Minor returns the major and minor part of a version, such as 1.35, or an empty string if the version is invalid.
func Minor(text string) string {
	v, err := parse(text)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// Oldest returns the oldest valid version, or an empty string if there is none.
func Oldest(all []string) string {
	oldest, _ := versionRange(all)
	if oldest == nil {
		return ""
	}
	return "v" + oldest.String()
}

// Latest returns the newest valid version, or an empty string if there is none.
func Latest(all []string) string {
	_, newest := versionRange(all)
	if newest == nil {
		return ""
	}
	return "v" + newest.String()
}

// AtMost returns a version, or the limit if that is valid and older.
func AtMost(v, limit string) string {
	if Newer(v, limit) {
		return limit
	}
	return v
}

// versionRange returns the oldest and the newest valid version, or nil if there is none.
func versionRange(all []string) (oldest, newest *version.Version) {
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

// fullVersion matches a three-part version without build metadata, as used in image tags.
var fullVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)

func parse(text string) (*version.Version, error) {
	if !fullVersion.MatchString(text) {
		return nil, fmt.Errorf("%q is not a valid version", text)
	}
	return version.ParseSemantic(text)
}

// firstLiveInstall is the first Talos version that can install an upgrade while it keeps running.
var firstLiveInstall = version.MustParseSemantic("v1.13.0")

// UpgradesWithReboot reports whether a Talos version can install an upgrade only in the call that also reboots the machine.
func UpgradesWithReboot(talos string) bool {
	v, err := parse(talos)
	return err == nil && v.LessThan(firstLiveInstall)
}
