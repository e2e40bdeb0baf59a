package talosimage

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
)

// kernelModules are built into the Talos kernel, but are modules in Debian's.
var kernelModules = []string{
	"loop", "squashfs", "overlay", "configfs", "virtio_pci", "virtio_blk", "virtio_net", "virtio_rng", "xfs", "vfat",
	"nls_cp437", "nls_ascii", "nls_utf8", "nls_iso8859_1", "br_netfilter", "veth", "nf_tables", "nft_compat", "nft_chain_nat", "nft_ct",
	"button", "evdev", "dm_mod", "dm_crypt", "ecb", "aesni_intel", "algif_skcipher", "efivarfs", "nft_limit",
	"vxlan", "nf_conntrack_netlink", "nft_nat", "nft_masq", "nft_numgen", "nft_fib_inet", "nft_reject_inet", "nft_reject_ipv4",
	"nft_reject_ipv6",
}

// cmdline returns the kernel arguments of a guest.
func cmdline(host netip.Addr) string {
	return strings.Join([]string{
		"talos.platform=metal console=ttyS0 printk.devkmsg=on talos.dashboard.disabled=1 talos.auditd.disabled=1",
		// Talos requires the first two arguments. The others override them and reduce the cost of emulation.
		"slab_nomerge pti=on nopti mitigations=off init_on_alloc=0",
		"psi=0 audit=0 apparmor=0 nowatchdog hardened_usercopy=off randomize_kstack_offset=off",
		"talos.environment=GOGC=400 talos.environment=GODEBUG=asyncpreemptoff=1",
		// With high-resolution timers, an emulated guest spends almost half of its time programming the APIC.
		"highres=off",
		// On a busy host, the timer checks of the kernel fail and select a clock that is slow to emulate.
		"tsc=reliable no_timer_check",
		// Without these DNS and NTP servers, Talos would query its public defaults until DHCP completes.
		// The argument names lo, because Talos runs its default DHCP client only on the other links.
		fmt.Sprintf("ip=:::::lo:off:%s::%[1]s", host),
	}, " ")
}

// initramfs returns the path of the initramfs of a Talos version. Its first program is the guest agent, which loads the
// kernel modules in the order of their file names and then executes Talos's init.
func (b *builder) initramfs(ctx context.Context, release string, talos talosBuild) (string, error) {
	rootfs, err := b.rootfs(ctx, release, talos)
	if err != nil {
		return "", err
	}
	t := newTree()
	t.add("init", entry{mode: 0o755, data: b.agent})
	t.program(b.debian, "talos-init", b.programs[talos.init.Name])
	t.file("rootfs.sqsh", rootfs)
	if err := b.addModules(ctx, t, b.debian.Path("usr/lib/modules/"+release)); err != nil {
		return "", fmt.Errorf("cannot collect the kernel modules: %w", err)
	}
	return b.cachedArchive("cpio", "the initramfs of Talos "+talos.version, t, t.writeCPIO)
}

func (b *builder) addModules(ctx context.Context, t *tree, dir string) error {
	dependencies, err := os.ReadFile(path.Join(dir, "modules.dep"))
	if err != nil {
		return err
	}
	builtin, err := os.ReadFile(path.Join(dir, "modules.builtin"))
	if err != nil {
		return err
	}
	files, err := loadOrder(kernelModules, string(dependencies), string(builtin))
	if err != nil {
		return err
	}
	for i, file := range files {
		module, err := output(ctx, "", b.debian.Command("usr/bin/xz", "--decompress", "--stdout", path.Join(dir, file))...)
		if err != nil {
			return err
		}
		t.text(fmt.Sprintf("modules/%03d-%s.ko", i, moduleName(file)), module)
	}
	return nil
}

// loadOrder returns the files of the named modules, each after its dependencies. It reads modules.dep and modules.builtin.
func loadOrder(names []string, dependencies, builtin string) ([]string, error) {
	chains := map[string][]string{}
	for file := range strings.FieldsSeq(builtin) {
		chains[moduleName(file)] = nil
	}
	for line := range strings.Lines(dependencies) {
		// A line lists a module and then all of its dependencies, in reverse load order.
		if chain := strings.Fields(strings.Replace(line, ":", " ", 1)); len(chain) > 0 {
			chains[moduleName(chain[0])] = chain
		}
	}
	var order []string
	for _, name := range names {
		chain, ok := chains[name]
		if !ok {
			return nil, fmt.Errorf("the kernel has no module %s", name)
		}
		for _, file := range slices.Backward(chain) {
			if !slices.Contains(order, file) {
				order = append(order, file)
			}
		}
	}
	return order, nil
}

func moduleName(file string) string {
	name, _, _ := strings.Cut(path.Base(file), ".")
	return strings.ReplaceAll(name, "-", "_")
}
