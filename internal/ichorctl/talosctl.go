package ichorctl

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// A talosctlPrinter prints the talosctl commands that use the rendered files in dir.
type talosctlPrinter struct {
	out io.Writer
	dir string
}

// printTalosctl prints the commands that create a cluster, or that restore it if snapshot is set. It omits unapproved machines.
func printTalosctl(out io.Writer, r preview.Rendering, dir, snapshot string) {
	machines := slices.DeleteFunc(slices.Clone(r.Machines), func(m preview.Config) bool { return !m.Spec.ForProvider.Approved })
	planes := slices.DeleteFunc(slices.Clone(machines), func(m preview.Config) bool {
		return !m.IsApprovedControlPlane(r.Cluster.GetName())
	})
	if len(planes) == 0 {
		fmt.Fprintln(out, "# No listed control plane is approved, so there are no talosctl commands.")
		return
	}
	p, bootstrap := talosctlPrinter{out, dir}, []string{"bootstrap"}
	if snapshot != "" {
		p.printWipe(planes, r.Cluster.DesiredVersions().Talos)
		machines, bootstrap = planes, append(bootstrap, "--recover-from", snapshot)
	}
	fmt.Fprintln(out, "# Install each machine that is in maintenance mode. This erases its install disk, and does not check its UUID.")
	for _, m := range machines {
		args := []string{"apply-config", "--insecure", "--nodes", m.MaintenanceAddress(), "--file", filepath.Join(dir, m.Name+".yaml")}
		if fingerprint := m.Spec.ForProvider.MaintenanceFingerprint; fingerprint != "" {
			args = append(args, "--cert-fingerprint", fingerprint)
		}
		p.print(args...)
	}
	fmt.Fprintln(out, "# Start etcd on exactly one control plane. The command fails until the machine has booted, so repeat it.")
	fmt.Fprintln(out, "# If this control plane is down, use another one for -e and -n in both remaining commands.")
	p.printFor(planes[0], bootstrap...)
	fmt.Fprintln(out, "# Get a kubeconfig.")
	p.printFor(planes[0], "kubeconfig", "--merge=false", filepath.Join(dir, string(kubeconfig)))
}

func (p talosctlPrinter) printWipe(planes []preview.Config, talosVersion string) {
	fmt.Fprintln(p.out, "# Save the data of each etcd member that responds. It may be newer than the snapshot.")
	for _, m := range planes {
		p.printFor(m, "etcd", "snapshot", filepath.Join(p.dir, m.Name+".snapshot"))
	}
	fmt.Fprintln(p.out, "# If that fails on a machine that responds, copy its database.")
	for _, m := range planes {
		p.printFor(m, "copy", "/var/lib/etcd/member/snap/db", filepath.Join(p.dir, m.Name))
	}
	fmt.Fprintln(p.out, "# Wipe each control plane that responds, but only after you have saved its data.")
	if talos.HasDedicatedVolumes(talosVersion) {
		fmt.Fprintln(p.out, "# Omit ETCD for a machine that still runs Talos 1.13 or earlier.")
	}
	for _, m := range planes {
		p.printFor(m, "reset", "--graceful=false", "--reboot", "--wait=false",
			"--system-labels-to-wipe", strings.Join(talos.DataLabels(talosVersion), ","))
	}
}

// printFor prints a command that connects directly to a configured machine, because the other control planes may be down.
func (p talosctlPrinter) printFor(m preview.Config, args ...string) {
	at := m.Spec.ForProvider.Address
	p.print(append(args, "--talosconfig", filepath.Join(p.dir, string(talosconfig)), "-e", at, "-n", address.Host(at))...)
}

var isShellWord = regexp.MustCompile(`^[\w,./:=+@-]+$`).MatchString

func (p talosctlPrinter) print(args ...string) {
	line := []string{"talosctl"}
	for _, arg := range args {
		if !isShellWord(arg) {
			arg = "'" + strings.ReplaceAll(singleLine(arg), "'", `'\''`) + "'"
		}
		line = append(line, arg)
	}
	fmt.Fprintln(p.out, strings.Join(line, " "))
}
