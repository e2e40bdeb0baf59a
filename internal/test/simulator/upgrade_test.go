package simulator

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	machinetype "github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
)

// onDisk is where talosctl has installers pulled to.
var onDisk = &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM}

var schematicA, schematicB = strings.Repeat("a", 64), strings.Repeat("b", 64)

func factoryImage(schematic, version string) string {
	return "factory.talos.dev/metal-installer/" + schematic + ":" + version
}

// install pulls an installer image and runs it, and returns what came of it and what the installer printed.
func install(t *testing.T, c *client.Client, ref string) (code int32, output string, err error) {
	t.Helper()
	if _, err := pull(t, c, onDisk, ref); err != nil {
		t.Fatal(err)
	}
	stream, err := c.LifecycleClient.Upgrade(testContext(t), &machine.LifecycleServiceUpgradeRequest{
		Containerd: onDisk, Source: &machine.InstallArtifactsSource{ImageName: ref},
	})
	code = -1
	for err == nil {
		var resp *machine.LifecycleServiceUpgradeResponse
		resp, err = stream.Recv()
		output += resp.GetProgress().GetMessage()
		if exit, ok := resp.GetProgress().GetResponse().(*machine.LifecycleServiceInstallProgress_ExitCode); ok {
			code = exit.ExitCode
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return code, output, err
}

// reboot restarts a machine and waits until it is ready in another boot.
func reboot(t *testing.T, c *testCluster, m *Machine) {
	t.Helper()
	boot := m.BootID()
	if err := c.client(t, m).Reboot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	await(t, m, "another boot", func(m *Machine) bool { return m.BootID() != boot && m.Ready() })
}

// schematic is read as the product does: from the extension of that name.
func schematic(t *testing.T, c *client.Client) string {
	t.Helper()
	list, err := safe.StateListAll[*runtime.ExtensionStatus](testContext(t), c.COSI)
	if err != nil {
		t.Fatal(err)
	}
	for e := range list.All() {
		if e.TypedSpec().Metadata.Name == "schematic" {
			return e.TypedSpec().Metadata.Version
		}
	}
	return ""
}

func cmdline(t *testing.T, c *client.Client) string {
	t.Helper()
	r, err := safe.StateGetByID[*runtime.KernelCmdline](testContext(t), c.COSI, runtime.KernelCmdlineID)
	if err != nil {
		t.Fatal(err)
	}
	return r.TypedSpec().Cmdline
}

func lastLine(text string) string {
	text = strings.TrimRight(text, "\n")
	return text[strings.LastIndex(text, "\n")+1:]
}

func TestInstallerValidation(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	admin, config := c.client(t, m), m.InstalledConfig()
	broken13, broken14 := factoryImage(schematicA, "v1.13.8"), factoryImage(schematicA, "v1.14.2")
	f.SetImage(broken13, Image{Broken: true})
	f.SetImage(broken14, Image{Broken: true})
	apply(t, admin, bytes.ReplaceAll(config, []byte(":v1.35.4"), []byte(":v1.31.9")))

	for _, tc := range []struct {
		reason, image string
		code          int32
		last          string
	}{
		{
			"too old for the host", factoryImage(schematicA, "v1.9.5"), 1,
			"pre-flight checks failed: host version 1.13.9 is too new to downgrade to Talos 1.9.5",
		},
		{
			"1.14 does not run this Kubernetes", factoryImage(schematicA, "v1.14.1"), 2,
			"\t* kubelet image is not valid: version of Kubernetes 1.31.9 is too old to be used with Talos 1.14.1",
		},
		{"a broken image of 1.13", broken13, 1, "failed to install bootloader: simulated failure"},
		{"1.13 does not ask for Kubernetes", newInstaller, 0, "installation of v1.13.10 complete"},
	} {
		before := m.disks.entry()
		code, output, err := install(t, admin, tc.image)
		if err != nil || code != tc.code || !strings.HasSuffix(lastLine(output), tc.last) {
			t.Errorf("%s: exit code %d, error %v, output\n%s\nwant %d and %q", tc.reason, code, err, output, tc.code, tc.last)
		}
		if tc.code != 0 && (m.disks.entry() != before || m.disks.unprovedUpgrade()) {
			t.Errorf("%s: a failed installer left %+v", tc.reason, m.disks.entry())
		}
	}
	apply(t, admin, config)
	if code, output, err := install(t, admin, broken14); err != nil || code != exitInstall {
		t.Errorf("a broken image of 1.14: exit code %d, error %v, output\n%s", code, err, output)
	}
}

func TestVersionPath(t *testing.T) {
	for _, tc := range []struct{ target, host, want string }{
		{"v1.12.11", "v1.13.9", ""},
		{"v1.12.11", "v1.14.0", "host version 1.14.0 is too new to downgrade to Talos 1.12.11"},
		{"v1.13.9", "v1.11.0", ""},
		{"v1.13.9", "v1.10.9", "host version 1.10.9 is too old to upgrade to Talos 1.13.9"},
		{"v1.14.0", "v1.12.0", ""},
		{"v1.14.0-rc.1", "v1.15.3", ""},
		{"v1.14.0", "v1.11.5", "host version 1.11.5 is too old to upgrade to Talos 1.14.0"},
		{"v1.14.0", "v1.16.0", "host version 1.16.0 is too new to downgrade to Talos 1.14.0"},
	} {
		got := ""
		if err := checkPath(tc.target, tc.host); err != nil {
			got = err.Error()
		}
		if got != tc.want {
			t.Errorf("%s over %s: %q, want %q", tc.target, tc.host, got, tc.want)
		}
	}
}

func TestPublished(t *testing.T) {
	for ref, want := range map[string]bool{
		"ghcr.io/siderolabs/installer:v1.13.9":                         true,
		"ghcr.io/siderolabs/installer:v1.14.0":                         false,
		"ghcr.io/siderolabs/installer:latest":                          false,
		"factory.talos.dev/installer/" + schematicA + ":v1.9.5":        true,
		factoryImage(schematicA, "v1.14.1"):                            true,
		factoryImage(schematicA, "v1.15.0"):                            false,
		factoryImage("abc", "v1.14.1"):                                 false,
		"registry.example.org:5000/talos/installer:v1.14.1-own":        true,
		"registry.example.org:5000/talos/installer":                    false,
		"registry.example.org/talos/installer@sha256:" + schematicA:    true,
		"registry.example.org/kubelet:v1.35.4@sha256:" + schematicB:    true,
		"factory.talos.dev/nocloud-installer/" + schematicA + ":v1.13": true,
	} {
		if got := published(ref); got != want {
			t.Errorf("%s exists: %t, want %t", ref, got, want)
		}
	}
}

func TestImages(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := configured(t, f, c, "cp", machinetype.TypeControlPlane)
	admin, image := c.client(t, m), factoryImage(schematicA, "v1.13.10")

	f.SetImage(image, Image{Missing: true})
	if _, err := pull(t, admin, onDisk, image); codeOf(err) != codes.NotFound {
		t.Errorf("a missing image: %v", err)
	}
	f.SetImage(image, Image{Held: true})
	stream, err := admin.ImageClient.Pull(testContext(t), &machine.ImageServicePullRequest{Containerd: onDisk, ImageRef: image})
	if err != nil {
		t.Fatal(err)
	}
	if resp, err := stream.Recv(); err != nil || resp.GetPullProgress() == nil {
		t.Fatalf("a pull that is held: %v, %v", resp, err)
	}
	short, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := admin.MachineClient.ImagePull(short, &machine.ImagePullRequest{
		Namespace: common.ContainerdNamespace_NS_CRI, Reference: image,
	}); codeOf(err) != codes.DeadlineExceeded {
		t.Errorf("a second pull that is held: %v", err)
	}
	f.SetImage(image, Image{})
	resp, err := stream.Recv()
	if err != nil || !strings.Contains(resp.GetName(), "@sha256:") {
		t.Errorf("a pull that was held: %v, %v", resp, err)
	}
	// Whoever pins an image has the same one, on every machine.
	if got := installerOf(f.registry.tagged(resp.GetName())); got.version != "v1.13.10" || got.schematic != schematicA {
		t.Errorf("the pinned image is %+v", got)
	}

	slow := factoryImage(schematicB, "v1.13.10")
	f.SetImage(slow, Image{Takes: 300 * time.Millisecond})
	began := time.Now()
	if _, err := pull(t, admin, onDisk, slow); err != nil || time.Since(began) < 300*time.Millisecond {
		t.Errorf("a slow image took %s: %v", time.Since(began), err)
	}
	f.SetImage(slow, Image{Missing: true})
	if _, err := pull(t, admin, onDisk, slow); err != nil {
		t.Errorf("an image that is there already: %v", err)
	}
}

func TestUpgradeRevertsPermanently(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	installs := func(ref string) {
		t.Helper()
		if code, output, err := install(t, c.client(t, m), ref); err != nil || code != 0 {
			t.Fatalf("exit code %d, error %v, output\n%s", code, err, output)
		}
	}
	if got := schematic(t, c.client(t, m)); got != "" {
		t.Errorf("a machine that no factory made has schematic %q", got)
	}
	installs(factoryImage(schematicA, "v1.13.9"))
	reboot(t, c, m)
	if got := schematic(t, c.client(t, m)); got != schematicA {
		t.Errorf("schematic %q", got)
	}

	// The same version from another schematic is an upgrade too, with a way back.
	installs(factoryImage(schematicB, "v1.13.9"))
	if err := m.SetFault(FaultUpgradeRollsBack, true); err != nil {
		t.Fatal(err)
	}
	boot, next := m.BootID(), ""
	if err := c.client(t, m).Reboot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	await(t, m, "the new version", func(m *Machine) bool { next = m.BootID(); return next != boot && next != "" })
	await(t, m, "the way back", func(m *Machine) bool { return m.BootID() != next && m.Ready() })
	for range 2 {
		if got := schematic(t, c.client(t, m)); got != schematicA || m.BootID() == boot {
			t.Errorf("schematic %q in boot %q", got, m.BootID())
		}
		reboot(t, c, m)
	}
}

func TestKernelArguments(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := addMachine(t, f, MachineSpec{Name: "cp", Installed: true, BIOS: true, PlatformConfig: c.config(t, machinetype.TypeControlPlane)})
	awaitServices(t, m)
	bootstrap(t, c, m)
	apply(t, c.client(t, m), bytes.Replace(m.InstalledConfig(), []byte(" grubUseUKICmdline: true"),
		[]byte(" extraKernelArgs: [mitigations=off]\n        grubUseUKICmdline: false"), 1))

	opts := []client.UpgradeOption{client.WithUpgradeImage(newInstaller), client.WithUpgradeForce(true)}
	_, err := c.client(t, m).UpgradeWithOptions(testContext(t), opts...)
	if err != nil {
		t.Fatal(err)
	}
	await(t, m, "the new version", func(m *Machine) bool { return m.TalosVersion() == "v1.13.10" && m.Ready() })
	if got := cmdline(t, c.client(t, m)); !strings.HasSuffix(got, " mitigations=off") {
		t.Errorf("the legacy call has lost the arguments: %q", got)
	}
	// Another platform's installer changes nothing here, since this configuration has GRUB keep the platform.
	ref := "factory.talos.dev/nocloud-installer/" + schematicA + ":v1.13.10"
	if code, output, err := install(t, c.client(t, m), ref); err != nil || code != 0 {
		t.Fatalf("exit code %d, error %v, output\n%s", code, err, output)
	}
	reboot(t, c, m)
	if got := cmdline(t, c.client(t, m)); strings.Contains(got, "mitigations") || !strings.Contains(got, "talos.platform=metal ") {
		t.Errorf("LifecycleService keeps the arguments, or has lost the platform: %q", got)
	}
}

func TestInstallerOfAnotherPlatform(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	ref := "factory.talos.dev/nocloud-installer/" + schematicA + ":v1.13.10"
	if code, output, err := install(t, c.client(t, m), ref); err != nil || code != 0 {
		t.Fatalf("exit code %d, error %v, output\n%s", code, err, output)
	}
	reboot(t, c, m)
	version, err := c.client(t, m).Version(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	if got := version.GetMessages()[0].GetPlatform(); got.GetName() != "nocloud" || got.GetMode() != "cloud" {
		t.Errorf("platform %v", got)
	}
	// What the machine's own platform supplies is no longer found.
	if err := m.SetFault(FaultPlatformConfig, true); err != nil {
		t.Fatal(err)
	}
	if err := m.disks.wipe(labelState); err != nil {
		t.Fatal(err)
	}
	m.PowerOff()
	m.PowerOn()
	awaitStage(t, m, "maintenance")
}

func TestUpgradeHangs(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	admin := c.client(t, m)
	type result struct {
		code int32
		err  error
	}
	// begin starts an installer and returns once it hangs.
	begin := func() <-chan result {
		t.Helper()
		if err := m.SetFault(FaultUpgradeHangs, true); err != nil {
			t.Fatal(err)
		}
		if _, err := pull(t, admin, onDisk, newInstaller); err != nil {
			t.Fatal(err)
		}
		done := make(chan result, 1)
		go func() {
			code, err := lifecycleUpgrade(t, admin, onDisk, newInstaller)
			done <- result{code, err}
		}()
		eventually(t, "a running installer", func() bool {
			return m.system().installerBegan.Load() != 0
		})
		return done
	}

	done := begin()
	if _, err := lifecycleUpgrade(t, admin, onDisk, newInstaller); codeOf(err) != codes.FailedPrecondition {
		t.Errorf("a second installer: %v", err)
	}
	reboot(t, c, m)
	if got := <-done; got.err == nil {
		t.Errorf("an installer that a reboot killed: exit code %d", got.code)
	}
	if m.TalosVersion() != "v1.13.9" {
		t.Errorf("it installed %s", m.TalosVersion())
	}

	admin = c.client(t, m)
	done = begin()
	if err := m.SetFault(FaultUpgradeHangs, false); err != nil {
		t.Fatal(err)
	}
	if got := <-done; got.err != nil || got.code != 0 {
		t.Errorf("an installer that hung: exit code %d, error %v", got.code, got.err)
	}
}

func TestUpgradeNeverBoots(t *testing.T) {
	f := newFakeEtcdFleet(t)
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	if err := m.SetFault(FaultUpgradeNeverBoots, true); err != nil {
		t.Fatal(err)
	}
	reboot(t, c, m) // of the old version
	if code, output, err := install(t, c.client(t, m), newInstaller); err != nil || code != 0 {
		t.Fatalf("exit code %d, error %v, output\n%s", code, err, output)
	}
	if err := c.client(t, m).Reboot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	await(t, m, "the end of the old version", func(m *Machine) bool { return m.BootID() == "" })
	for range 2 {
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := m.Wait(short, func(m *Machine) bool { return m.BootID() != "" }); err == nil {
			t.Error("the new version boots")
		}
		m.PowerOff()
		m.PowerOn()
	}
	m.BootEarlier()
	awaitReady(t, m)
	if m.TalosVersion() != DefaultTalosVersion {
		t.Errorf("the other boot entry starts %s", m.TalosVersion())
	}
	m.PowerOff()
	m.PowerOn() // The choice counted once.
	if err := m.SetFault(FaultUpgradeNeverBoots, false); err != nil {
		t.Fatal(err)
	}
	m.PowerOff()
	m.PowerOn()
	await(t, m, "the new version", func(m *Machine) bool { return m.BootID() != "" && m.TalosVersion() == "v1.13.10" && m.Ready() })
}

// TestUpgradeTo114 has the first boot of Talos 1.14 deny whoever asks, and etcd call itself 3.7. With experimental arguments, which are
// legal in etcd 3.6, that etcd does not run.
func TestUpgradeTo114(t *testing.T) {
	f := newTestFleet(t, Options{})
	c := newTestCluster(t, endpointOf(f))
	m := bootstrapped(t, f, c, "cp")
	// etcd updates its storage version asynchronously, after the members have agreed on the cluster version.
	awaitEtcd := func(protocolPrefix, storage string) {
		t.Helper()
		api := c.client(t, m)
		eventually(t, "etcd "+protocolPrefix+" with storage version "+storage, func() bool {
			status, err := api.EtcdStatus(testContext(t))
			if err != nil {
				t.Fatal(err)
			}
			member := status.GetMessages()[0].GetMemberStatus()
			return strings.HasPrefix(member.GetProtocolVersion(), protocolPrefix) && member.GetStorageVersion() == storage
		})
	}
	awaitEtcd("3.6.", "3.6.0")
	boot := m.BootID()
	if code, output, err := install(t, c.client(t, m), factoryImage(schematicA, "v1.14.1")); err != nil || code != 0 {
		t.Fatalf("exit code %d, error %v, output\n%s", code, err, output)
	}
	if err := c.client(t, m).Reboot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	await(t, m, "the API of the new version", func(m *Machine) bool { return m.BootID() != boot && m.APIUp() })
	if _, err := c.client(t, m).Version(testContext(t)); codeOf(err) != codes.PermissionDenied {
		t.Errorf("the API before the configuration is loaded: %v", err)
	}
	awaitReady(t, m)
	awaitEtcd("3.7.1", "3.7.0")

	apply(t, c.client(t, m), under(t, m.InstalledConfig(), "    etcd:", "        extraArgs: {experimental-compaction-batch-limit: \"100\"}\n"))
	await(t, m, "the configuration on disk", func(m *Machine) bool { return strings.Contains(string(m.InstalledConfig()), "experimental-") })
	m.PowerOff()
	m.PowerOn()
	eventually(t, "an etcd that ends again and again", func() bool {
		state, _ := m.EtcdState()
		return state == svcWaiting
	})
}
