package simulator

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/maesh/provider-ichor/internal/test/contract"
)

// A difference is a part of an observation in which the simulator may differ from real Talos.
type difference struct {
	// name selects observations, and state and version limit them to one section and one recording if they are set.
	name, state, version string
	// The simulator must return simulated where the recording has real.
	real, simulated string
	reason          string
}

const (
	retryPrefix     = "1 error(s) occurred: "
	pullErrorPrefix = `failed to pull image "ghcr.io/siderolabs/installer:v1.99.0": ` +
		`failed to resolve reference "ghcr.io/siderolabs/installer:v1.99.0": `
	onlyDisplayed = "containerd and Talos's retry loop add this prefix. The provider only displays the text."
)

var knownDifferences = []difference{
	{
		name: "Manifests", real: ", 11-kube-config-in-cluster:1, 11-talos-node-rbac-template:2",
		reason: "No simulated component uses these objects, and the provider does not inspect the content of a manifest.",
	},
	{name: "PullImage, missing", real: pullErrorPrefix, reason: onlyDisplayed},
	{name: "PullImage, missing", version: contract.Previous.Version, real: retryPrefix, reason: onlyDisplayed},
	{name: "UpgradeTalos, missing", real: retryPrefix + pullErrorPrefix, reason: onlyDisplayed},
	{
		name: "Status", state: "without quorum", real: "[services]", simulated: "[services nodeReady]",
		reason: "Talos keeps the last status of its Node. Without Kubernetes, a simulated Node is Ready only while etcd is healthy.",
	},
}

// TestContract runs the contract suite against the simulator and compares the results with the recordings of real Talos.
func TestContract(t *testing.T) {
	for _, release := range []contract.Release{contract.Previous, contract.Current} {
		t.Run(release.Version, func(t *testing.T) { compareWithRecording(t, release) })
	}
}

func compareWithRecording(t *testing.T, release contract.Release) {
	t.Helper()
	// At the usual scale, a control plane node reboots if it is not bootstrapped within 70 seconds.
	f := newTestFleet(t, Options{Scale: 20})
	f.InstallCNI()
	expected := expectedObservations(t, release)
	suite, err := contract.New(contract.Environment{
		Release: release, Endpoint: endpointOf(f),
		First: contractMachine(t, f, "first", release.Version), Second: contractMachine(t, f, "second", release.Version),
		HoldInstaller: func(image string) func() {
			f.SetImage(image, Image{Held: true})
			return func() { f.SetImage(image, Image{}) }
		},
		Await: pollCondition, Expected: expected, Confirm: 500 * time.Millisecond, Settle: 30 * time.Second, Block: 8 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer suite.Close()
	for _, step := range suite.Steps() {
		if err := step.Run(t.Context()); err != nil {
			t.Fatalf("%s: %v", step.Description, err)
		}
	}
	for _, d := range suite.Recording().Differences(expected) {
		t.Error(d)
	}
}

// expectedObservations returns the recording of real Talos with the known differences applied.
func expectedObservations(t *testing.T, release contract.Release) contract.Recording {
	t.Helper()
	expected, err := release.Recording()
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range knownDifferences {
		if d.version != "" && d.version != release.Version {
			continue
		}
		used := false
		for i, o := range expected {
			if o.Name == d.name && (d.state == "" || d.state == o.Section) && strings.Contains(o.Value, d.real) {
				expected[i].Value, used = strings.Replace(o.Value, d.real, d.simulated, 1), true
			}
		}
		if !used || d.reason == "" {
			t.Errorf("the known difference in %s has no reason, or the recording does not have %q", d.name, d.real)
		}
	}
	return expected
}

func contractMachine(t *testing.T, f *Fleet, name, version string) contract.Machine {
	t.Helper()
	m := addMachine(t, f, MachineSpec{
		Name: name, TalosVersion: version, PoweredOff: true,
		Disks: []Disk{{DevPath: contract.Disk, Size: contract.DiskSize, Transport: "virtio"}},
	})
	return contract.Machine{Address: m.Address().String(), UUID: m.UUID(), PowerOn: func(context.Context) error {
		await(t, m, "the shutdown", func(m *Machine) bool { return !m.PoweredOn() })
		m.PowerOn()
		return nil
	}}
}

// pollCondition evaluates a condition until it returns nil. After a timeout, it returns the condition's last error.
func pollCondition(ctx context.Context, condition func(context.Context) error) error {
	var last error
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
		last = condition(ctx)
		return last == nil, nil
	})
	return errors.Join(err, last)
}
