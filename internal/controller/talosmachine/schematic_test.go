package talosmachine

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/imagefactory"
	"github.com/maesh/provider-ichor/internal/test/fakecluster"
	fakefactory "github.com/maesh/provider-ichor/internal/test/imagefactory"
)

// These are the IDs that the public Image Factory assigns.
const (
	plainSchematic   = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	storageSchematic = "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245"
)

func withExtensions(names ...string) *v1alpha1.Installer {
	return &v1alpha1.Installer{Extensions: new(append([]string{}, names...))}
}

// serveFactory starts the Image Factory of the bench.
func (b *bench) serveFactory() *fakefactory.Server {
	b.t.Helper()
	f := fakefactory.New()
	server := httptest.NewServer(f)
	b.t.Cleanup(server.Close)
	config := &v1alpha1.ClusterProviderConfig{Name: "factory"}
	config.Spec.ImageFactory, config.Spec.ImageFactoryURL = clusterClients{}.ImageFactory(), server.URL
	b.must(b.mgmt.Create(b.t.Context(), config))
	b.conn.factory = imagefactory.NewClient(b.clock)
	return f
}

func (b *bench) setInstaller(name string, i *v1alpha1.Installer) {
	b.t.Helper()
	b.change(name, func(m *v1alpha1.TalosMachine) { m.Spec.ForProvider.Installer = i })
}

// awaitSchematic reconciles all machines until one machine runs a schematic and has finished its upgrade.
func (b *bench) awaitSchematic(x *fakecluster.Machine, id string) {
	b.t.Helper()
	isDone := func() bool {
		return x.Schematic == id && b.lockHolder() == nil && b.condition(x.Name, v1alpha1.TypeConfigApplied).Status == corev1.ConditionTrue
	}
	var names []string
	for _, other := range b.Machines {
		names = append(names, other.Name)
	}
	if b.passAll(names, isDone); !isDone() {
		b.t.Fatalf("%s runs the schematic %q, want %s: %+v; sent: %q", x.Name, x.Schematic, id, b.get(x.Name).Status, b.sent())
	}
}

// wantImageUnavailable checks that a machine is blocked with a message, and that the provider changes nothing.
func (b *bench) wantImageUnavailable(name, message string) {
	b.t.Helper()
	b.forget()
	for range 5 {
		b.pass(name)
	}
	b.wantReason(name, v1alpha1.TypeConfigApplied, corev1.ConditionFalse, reasons.ImageUnavailable)
	if got := b.condition(name, v1alpha1.TypeConfigApplied).Message; !strings.Contains(got, message) {
		b.t.Errorf("got the message %q, want %q in it", got, message)
	}
	if len(b.sent()) > 0 || b.lockHolder() != nil {
		b.t.Errorf("sent %q with the lock %+v, want no call and no lock", b.sent(), b.lockHolder())
	}
}

func TestExtensionsAreInstalledAndRemoved(t *testing.T) {
	b := newConfigured(t, four[:3], []string{"w-1"})
	f := b.serveFactory()
	b.editCluster(func(c *v1alpha1.TalosCluster) {
		c.Spec.ForProvider.Installer = withExtensions("util-linux-tools", "iscsi-tools")
	})
	for _, x := range b.Machines {
		b.awaitSchematic(x, storageSchematic)
		if want := "factory.example.org/metal-installer/" + storageSchematic + ":v1.13.9"; x.Image != want {
			t.Errorf("%s installed %q, want %q", x.Name, x.Image, want)
		}
	}
	if posts, installs := len(f.Posted()), count(b.sent(), "InstallTalos"); posts != 1 || installs != 4 {
		t.Errorf("got %d posts and %d installations, want 1 and 4", posts, installs)
	}
	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Installer = withExtensions() })
	for _, x := range b.Machines {
		b.awaitSchematic(x, plainSchematic)
	}
}

func TestFirstConfigurationHasExtensionsOfAllLevels(t *testing.T) {
	b, x := newBlank(t)
	f := b.serveFactory()
	b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Installer = withExtensions("util-linux-tools") })
	b.setInstaller("w-1", withExtensions("siderolabs/iscsi-tools"))
	b.passUntil("w-1", func() bool { return x.Active != nil })
	if posted := f.Posted(); len(posted) != 1 || posted[0].ID != storageSchematic || !bytes.Contains(x.Active, []byte(storageSchematic)) {
		t.Errorf("got the posts %v, want %s in one post and in the configuration", posted, storageSchematic)
	}
}

func TestUnknownCustomizationChangesNoMachine(t *testing.T) {
	for message, installer := range map[string]*v1alpha1.Installer{
		`no extension "siderolabs/iscsi"`: withExtensions("iscsi"),
		`no overlay "rpi"`:                {Overlay: &v1alpha1.InstallerOverlay{Name: "rpi", Image: "siderolabs/sbc-raspberrypi"}},
	} {
		t.Run(message, func(t *testing.T) {
			b, _ := newBlank(t)
			f := b.serveFactory()
			b.editCluster(func(c *v1alpha1.TalosCluster) { c.Spec.ForProvider.Installer = installer })
			b.wantImageUnavailable("cp-1", message)
			b.wantImageUnavailable("w-1", message)
			if len(f.Posted()) > 0 {
				t.Errorf("got the posts %v, want none", f.Posted())
			}
		})
	}
}

func TestFactoryOutageBlocksOnlyNewSchematics(t *testing.T) {
	for name, restarts := range map[string]bool{"SameProcess": false, "AfterRestart": true} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], []string{"w-1", "w-2"})
			f, storage := b.serveFactory(), withExtensions("iscsi-tools", "util-linux-tools")
			b.setInstaller("w-1", storage)
			b.awaitSchematic(b.Machine("w-1"), storageSchematic)
			f.SetDown(true)
			if restarts {
				b.start()
				b.conn.factory = imagefactory.NewClient(b.clock)
			}
			b.setInstaller("w-2", storage)
			b.awaitSchematic(b.Machine("w-2"), storageSchematic)

			b.setInstaller("w-2", withExtensions("i915"))
			b.wantImageUnavailable("w-2", "Resumes automatically when the factory responds")
			f.SetDown(false)
			b.passUntil("w-2", func() bool { return len(f.Posted()) == 2 })
			b.awaitSchematic(b.Machine("w-2"), f.Posted()[1].ID)
		})
	}
}

func TestSchematicChangedDuringUpgradeIsRegistered(t *testing.T) {
	b := newConfigured(t, four[:1], []string{"w-1"})
	f, x := b.serveFactory(), b.Machine("w-1")
	b.setInstaller("w-1", withExtensions("i915"))
	b.passUntil("w-1", func() bool { return b.lockHolder() != nil })
	x.Fault = func(op string) (bool, error) {
		if op == "InstallTalos" && len(f.Posted()) < 2 {
			t.Error("the installation started before the new schematic was registered")
		}
		return true, nil
	}
	b.setInstaller("w-1", withExtensions("iscsi-tools", "util-linux-tools"))
	b.awaitSchematic(x, storageSchematic)
}

func TestEmptySchematicEqualsPlainImage(t *testing.T) {
	for name, installer := range map[string]*v1alpha1.Installer{"ByID": {Schematic: plainSchematic}, "ByEmptyList": withExtensions()} {
		t.Run(name, func(t *testing.T) {
			b := newConfigured(t, four[:1], nil)
			b.serveFactory()
			b.setInstaller("cp-1", installer)
			b.pass("cp-1")
			b.awaitSchematic(b.Machine("cp-1"), "")
			if sent := b.sent(); count(sent, "InstallTalos")+count(sent, "Reboot") > 0 {
				t.Errorf("the same image was installed again: %q", sent)
			}
		})
	}
}
