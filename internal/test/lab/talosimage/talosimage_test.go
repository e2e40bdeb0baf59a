package talosimage

import (
	"archive/tar"
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestDebianMirror(t *testing.T) {
	for name, tc := range map[string]struct{ targets, want string }{
		"SkipsOtherRepositories": {
			targets: "https://vendor.example/ nodistro\nhttp://mirror.example/security/ bookworm-security\nhttp://mirror.example/debian/ bookworm\n",
			want:    "http://mirror.example/debian/",
		},
		"NoDebianRelease": {targets: "http://mirror.example/ubuntu/ noble\n"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := debianMirror(tc.targets)
			if got != tc.want || (err != nil) != (tc.want == "") {
				t.Errorf("got %q and error %v, want %q", got, err, tc.want)
			}
		})
	}
}

func TestLatestKernel(t *testing.T) {
	const want = "linux-image-6.18.15+deb13-cloud-amd64"
	others := "linux-image-6.19.20+deb13-cloud-amd64\nlinux-image-6.18.16+deb13-cloud-amd64-dbg\n"
	if got, err := latestKernel(others + want + "\nlinux-image-6.18.9+deb13-cloud-amd64\n"); err != nil || got != want {
		t.Errorf("got %q and error %v, want %q", got, err, want)
	}
	if got, err := latestKernel(others); err == nil {
		t.Errorf("got %q, want an error", got)
	}
}

func TestLoadOrder(t *testing.T) {
	const dependencies = "k/net.ko.xz: k/middle.ko.xz k/base.ko.xz\nk/dm-mod.ko.xz: k/base.ko.xz\nk/base.ko.xz:\n"
	got, err := loadOrder([]string{"net", "loop", "dm_mod"}, dependencies, "k/loop.ko\n")
	if diff := cmp.Diff([]string{"k/base.ko.xz", "k/middle.ko.xz", "k/net.ko.xz", "k/dm-mod.ko.xz"}, got); err != nil || diff != "" {
		t.Errorf("error %v, -want +got:\n%s", err, diff)
	}
	if _, err := loadOrder([]string{"missing"}, dependencies, ""); err == nil {
		t.Error("a missing module is not an error")
	}
}

func TestNextPatch(t *testing.T) {
	if got := nextPatch("v1.13.9"); got != "v1.13.10" {
		t.Errorf("got %q, want v1.13.10", got)
	}
}

func TestTarListsParentsFirst(t *testing.T) {
	files := newTree()
	files.text("etc/cni/a", "content")
	files.link("bin", "usr/bin")
	var archive bytes.Buffer
	if err := files.writeTar(&archive); err != nil {
		t.Fatal(err)
	}
	var got []string
	for r := tar.NewReader(&archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		content, _ := io.ReadAll(r)
		got = append(got, fmt.Sprintf("%s %s %s%s", h.FileInfo().Mode(), h.Name, h.Linkname, content))
	}
	want := []string{"Lrwxrwxrwx bin usr/bin", "drwxr-xr-x etc ", "drwxr-xr-x etc/cni ", "-rw-r--r-- etc/cni/a content"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestCPIOAlignsRecords(t *testing.T) {
	files := newTree()
	files.text("ab", "x")
	var archive strings.Builder
	if err := files.writeCPIO(&archive); err != nil {
		t.Fatal(err)
	}
	const zero = "00000000"
	want := "070701" + "00000001" + "000081a4" + zero + zero + "00000001" + zero + "00000001" + zero + zero + zero + zero + "00000003" + zero +
		"ab\x00" + "\x00\x00\x00" + "x" + "\x00\x00\x00" + "070701"
	if got := archive.String(); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "TRAILER!!!\x00\x00\x00\x00") {
		t.Errorf("got %q, want the prefix %q and a trailer", got, want)
	}
}

func TestSectionsAreReadableAsPE(t *testing.T) {
	want := map[string]string{".linux": "kernel", ".initrd": "initramfs", ".cmdline": "console=ttyS0"}
	sections := newTree()
	for name, content := range want {
		sections.text(name, content)
	}
	const headersOffset = 0x80
	stub := make([]byte, 1024)
	copy(stub, "MZ")
	stub[0x3c] = headersOffset
	_, err := binary.Encode(stub[headersOffset:], binary.LittleEndian, peHeaders{
		Signature: [4]byte{'P', 'E'},
		File:      pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, SizeOfOptionalHeader: uint16(binary.Size(pe.OptionalHeader64{}))},
		Optional: pe.OptionalHeader64{
			Magic: 0x20b, SectionAlignment: 4096, FileAlignment: 512, SizeOfHeaders: 1024, SizeOfImage: 4096, NumberOfRvaAndSizes: 16,
		},
	})
	sections.text(stubEntry, string(stub))
	var file bytes.Buffer
	if err := errors.Join(err, sections.writeUKI(&file)); err != nil {
		t.Fatal(err)
	}
	parsed, err := pe.NewFile(bytes.NewReader(file.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, s := range parsed.Sections {
		content, _ := io.ReadAll(io.LimitReader(s.Open(), int64(s.VirtualSize)))
		got[s.Name] = string(content)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestKeyFollowsSourceFiles(t *testing.T) {
	source := filepath.Join(t.TempDir(), "source")
	files := newTree()
	files.file("a", source)
	if _, err := files.key(); err == nil {
		t.Error("a missing source file is not an error")
	}
	keys := map[string]bool{}
	for _, content := range []string{"short", "much longer"} {
		if err := os.WriteFile(source, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		key, err := files.key()
		if err != nil {
			t.Fatal(err)
		}
		keys[key] = true
	}
	if len(keys) != 2 {
		t.Error("the key did not change with the source file")
	}
}

func TestFailedStepLeavesNoCacheEntry(t *testing.T) {
	b := &builder{dir: t.TempDir(), progress: io.Discard}
	calls := 0
	for _, result := range []error{errors.New("interrupted"), nil, nil} {
		_, err := b.cached("entry", "an entry", func(path string) error {
			calls++
			return errors.Join(os.WriteFile(path, nil, 0o600), result)
		})
		if !errors.Is(err, result) {
			t.Fatalf("got error %v, want %v", err, result)
		}
	}
	if calls != 2 {
		t.Errorf("the entry was created %d times, want one failure and one success", calls)
	}
}
