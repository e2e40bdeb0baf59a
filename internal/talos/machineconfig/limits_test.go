package machineconfig

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
	"github.com/maesh/provider-ichor/internal/test/fuzz"
)

// repeated joins n copies of a format, each with its index.
func repeated(format string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(format, "#", fmt.Sprint(i)))
	}
	return b.String()
}

func nested(depth int, value string) string {
	return strings.Repeat("[", depth) + value + strings.Repeat("]", depth)
}

func extraConfig(fields string) string { return "machine: {kubelet: {extraConfig: {" + fields + "}}}" }

// manifestPatch returns a patch of exactly this size with one inline manifest.
func manifestPatch(name string, size int) string {
	const line = "        key: value\n"
	head := "cluster:\n  inlineManifests:\n    - name: " + name + "\n      contents: |\n"
	patch := head + strings.Repeat(line, (size-len(head))/len(line))
	return patch + strings.Repeat("\n", size-len(patch))
}

func TestPatchLimits(t *testing.T) {
	const (
		at      = "/machine/kubelet/extraConfig"
		deep    = "it is nested more than 32 levels deep"
		many    = "it expands to more than 100000 keys and values"
		large   = "it expands to more than 6 MiB"
		copied  = `{"op":"copy","from":"` + at + `","path":"` + at + `/c#"},`
		lastOne = `{"op":"test","path":"/version","value":"v1alpha1"}]`
	)
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := range 9 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 10))
	}
	list := func(key string, n int) string { return extraConfig(key + ": [" + strings.Repeat("0,", n) + "]") }
	type result struct {
		Patch     int
		Problem   string
		Malformed bool
	}
	for name, tc := range map[string]struct {
		patches []string
		want    result
	}{
		"FullSecrets":  {[]string{manifestPatch("a", 1<<20), manifestPatch("b", 1<<20)}, result{}},
		"DeepestValue": {[]string{extraConfig("a: " + nested(28, "x"))}, result{}},
		"CopyAndMove": {
			[]string{extraConfig("a: b"), "[" + repeated(copied, 2) + `{"op":"move","from":"` + at + `/c1/c0","path":"` + at + `/d"},` + lastOne},
			result{},
		},
		"NoOperations": {[]string{"[]"}, result{}},
		"TooLarge":     {[]string{manifestPatch("a", 1<<20+1)}, result{0, "its size of 1025 KiB exceeds the limit of 1024 KiB per patch", true}},
		"LargeTogether": {
			[]string{manifestPatch("a", 1<<20), manifestPatch("b", 1<<20), "{}"},
			result{2, "it brings the total size of the machine's patches above the limit of 2048 KiB", false},
		},
		"DeepLists":   {[]string{extraConfig("a: " + nested(500, "x"))}, result{0, deep, true}},
		"DeepMaps":    {[]string{extraConfig(strings.Repeat("a: {", 500) + "a: x" + strings.Repeat("}", 500))}, result{0, deep, true}},
		"DeepByAlias": {[]string{extraConfig("a: &a " + nested(20, "x") + ", b: " + nested(20, "*a"))}, result{0, deep, true}},
		"AliasCycle":  {[]string{"a: &a [*a]\n"}, result{0, deep, true}},
		"DeepByPath": {
			[]string{`[{"op":"add","path":"` + at + strings.Repeat("/a", 20) + `","value":` + nested(20, "1") + `}]`},
			result{0, deep, true},
		},
		"DeepInJSONOnly": {
			[]string{`[{"op":"add","path":"` + at + `","value":{"a":` + nested(500, `"\ud83d\ude00"`) + `}}]`}, result{0, deep, true},
		},
		"DeepByMove": {
			[]string{
				extraConfig("a: " + nested(20, "x") + ", b: " + nested(20, "x")),
				`[{"op":"move","from":"` + at + `/a","path":"` + at + "/b" + strings.Repeat("/0", 20) + `"}]`,
			},
			result{1, "the configuration exceeds a limit after operation 1 (move): " + deep, false},
		},
		"ManyByAlias": {[]string{laughs}, result{0, many, true}},
		"ManyValues":  {[]string{list("a", 100_000)}, result{0, many, true}},
		"ManyTogether": {
			[]string{list("a", 60_000), list("b", 60_000)},
			result{1, "together with the earlier patches of the machine, " + many, false},
		},
		"LargeByAlias": {
			[]string{extraConfig("a: &a " + strings.Repeat("x", 100<<10) + ", b: [" + strings.Repeat("*a,", 70) + "]")},
			result{0, large, true},
		},
		"LargeByIndent": {[]string{extraConfig("a: " + nested(25, `"`+strings.Repeat(`x\n`, 70_000)+`"`))}, result{0, large, true}},
		"LargeByCopies": {
			[]string{extraConfig("a: " + strings.Repeat("x", 30<<10)), "[" + repeated(copied, 8) + lastOne},
			result{1, "the configuration exceeds a limit after operation 8 (copy): " + large, false},
		},
		"ManyKeys":       {[]string{extraConfig(repeated("k#: 0,", 2049))}, result{0, "it has a map with more than 2048 keys", true}},
		"ManySeparators": {[]string{list("a", 250_001)}, result{0, "it has more than 250000 lines, commas and question marks", true}},
		"ManyDocuments":  {[]string{strings.Repeat("---\n{}\n", 1025)}, result{0, "it has more than 1024 documents", true}},
		"ManyOperations": {
			[]string{"[" + strings.Repeat(lastOne[:len(lastOne)-1]+",", 1024) + lastOne},
			result{0, "it has more than 1024 operations", true},
		},
		"ManyMoves": {
			[]string{repeated("- {op: move, from: /a, path: /b}\n", 33)},
			result{0, "it has more than 32 copy and move operations", true},
		},
		"CopiesByAlias": {
			[]string{"- &c {op: copy, from: /machine/type, path: /a}\n" + strings.Repeat("- *c\n", 8)},
			result{0, "it has more than 8 copy operations. Specify the values directly instead", true},
		},
		"Unclosed": {[]string{strings.Repeat("[", 256<<10)}, result{0, "it is not valid YAML or JSON", true}},
		"LongError": {
			[]string{"machine: {certSANs: [" + strings.Repeat("[],", 1000) + "]}"},
			result{0, "the error is longer than 16 KiB and is not shown", true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Render(testInput(t, func(in *Input) { in.Patches = patches(tc.patches...) }))
			var got result
			if pe := (*PatchError)(nil); errors.As(err, &pe) {
				got = result{int(pe.Name[len("configPatches[")] - '0'), pe.Problem[:min(len(pe.Problem), 200)], pe.Malformed}
			} else if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("Render(): -want, +got:\n%s", diff)
			}
		})
	}
}

// FuzzPatch checks that every patch is either rendered into a configuration that can be parsed, or refused with a *PatchError.
func FuzzPatch(f *testing.F) {
	fuzz.Seed(f, 300,
		"machine:\n  sysctls: &all\n    vm.x: '1'\n  sysfs: *all\n",
		"machine:\n  nodeLabels:\n    a:\n      $patch: delete\n---\n"+
			"apiVersion: v1alpha1\nkind: KmsgLogConfig\nname: x\nurl: tcp://192.0.2.9:1\n",
		`[{"op":"add","path":"/machine/env","value":{"A":"1"}},{"op":"copy","from":"/machine/env","path":"/machine/sysfs"}]`,
		"- op: move\n  from: /machine/certSANs\n  path: /cluster/extraManifests\n- op: test\n  path: /debug\n  value: false\n",
		extraConfig("a: [[1, {b: null}], 2.5]"),
	)
	f.Fuzz(func(t *testing.T, data []byte) {
		RedactPatch(data)
		rendered, err := Render(testInput(t, func(in *Input) { in.Patches = patches(string(data)) }))
		if err == nil {
			_, err = doctree.Parse(rendered)
		}
		if pe := (*PatchError)(nil); err != nil && !errors.As(err, &pe) {
			t.Errorf("patch %q: %v", data, err)
		}
	})
}

// TestHarmlessYAMLAliasesAreAccepted: people do use them.
func TestHarmlessYAMLAliasesAreAccepted(t *testing.T) {
	got := values(t, render(t, func(in *Input) {
		in.Patches = patches("machine:\n  sysctls: &all\n    vm.x: '1'\n  sysfs: *all\n")
	}))
	if got[`machine.sysfs["vm.x"]`] != "1" {
		t.Errorf("got %v", got[`machine.sysfs["vm.x"]`])
	}
}

func TestCost(t *testing.T) {
	const copies = `{"op":"\u0063opy","from":"/machine","path":"/machine/kubelet/extraConfig"}`
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
	for i := range 3 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 20))
	}
	for name, tc := range map[string]struct {
		patch       string
		least, most Cost
	}{
		"Ordinary":   {extraConfig("a: b"), 0, 0},
		"Operations": {`[{"op":"add","path":"/machine/env","value":{"A":"1"}}]`, 0, 0},
		"CNI":        {manifestPatch("cni", 300<<10), freeCost, 32 << 20},
		"ManyValues": {extraConfig("a: [" + strings.Repeat("0,", 99_000) + "]"), 190 << 20, maxCost},
		"Aliases":    {laughs, 190 << 20, maxCost},
		"Copy":       {"[" + copies + "]", 0, 0},
		"Copies":     {"[" + strings.Repeat(copies+",", 7) + copies + "]", maxCost, maxCost},
		"Variables":  {extraConfig(`a: &a "` + strings.Repeat("${v}", 50) + `", b: [` + strings.Repeat("*a,", 110) + "]"), 170 << 20, maxCost},
		"OnlyJSON":   {`[{"op":"add","path":"/a","value":["\ud83d\ude00"` + strings.Repeat(",0", 99_000) + `]}]`, maxCost, maxCost},
	} {
		in := Input{Patches: []Patch{{Data: []byte(tc.patch), Vars: map[string]string{}}}}
		if got := in.Cost(); got < tc.least || got > tc.most {
			t.Errorf("%s costs %d MiB, want %d to %d", name, got>>20, tc.least>>20, tc.most>>20)
		}
	}
}

// Each line of a diff is searched for each secret, and all values of these patches may be secret.
func TestLargeDiffIsNotQuadratic(t *testing.T) {
	running := render(t, func(*Input) {})
	desired := render(t, func(in *Input) { in.Patches = patches(extraConfig(repeated("k#: secret-value-#,", 2000))) })
	allocations := testing.AllocsPerRun(1, func() {
		if c := compare(t, desired, running); c.differences != 2000 {
			t.Errorf("got %d differences", c.differences)
		}
	})
	if allocations > 2000*2000/2 {
		t.Errorf("2000 differences needed %.0f allocations", allocations)
	}
}
