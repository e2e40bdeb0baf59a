package machineconfig

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var testVariables = map[string]string{
	"ip": "192.0.2.7", "mtu": "9000", "on": "true", "octal": "0755", "float": "1.10", "null": "null", "empty": "", "nested": "${ip}",
	"break": "a\nb: c", "large": strings.Repeat("x", maxVariableValue), "wide": strings.Repeat("é", maxVariableValue),
}

func withVariables(patch string) Patch {
	return Patch{Name: "patch", Data: []byte(patch), Vars: testVariables}
}

func TestSubstitute(t *testing.T) {
	for name, tc := range map[string]struct{ patch, want string }{
		"Part":            {"a: ${ip}/24", `a: 192.0.2.7/24`},
		"Several":         {"a: ${ip}:${mtu}", `a: "192.0.2.7:9000"`},
		"Number":          {"a: ${mtu}", `a: 9000`},
		"Boolean":         {"a: ${on}", `a: true`},
		"Quoted":          {"a: '${mtu}'\nb: \"${on}\"\nc: !!str ${mtu}", `{a: "9000", b: "true", c: "9000"}`},
		"JoinedDigits":    {"a: ${mtu}${mtu}", `a: "90009000"`},
		"OtherTypes":      {"- ${octal}\n- ${float}\n- ${null}\n- ${empty}", `["0755", "1.10", "null", ""]`},
		"Escape":          {"a: $${ip} $$ $ip ${ip}", `a: "${ip} $$ $ip 192.0.2.7"`},
		"NotRecursive":    {"a: ${nested}", `a: "${ip}"`},
		"Comment":         {"a: b # ${undefined}", `a: b`},
		"Literal":         {"a: |\n  ip=${ip}\n   two\n", `a: "ip=192.0.2.7\n two\n"`},
		"Alias":           {"a: &x ${ip}\nb: *x", `{a: 192.0.2.7, b: 192.0.2.7}`},
		"JSON":            {`[{"op": "add", "path": "/a", "value": "${ip}"}]`, `[{op: add, path: /a, value: 192.0.2.7}]`},
		"Documents":       {"a: ${mtu}\n---\nb: ${on}\n", "a: 9000\n---\nb: true\n"},
		"Characters":      {"a: ${wide}", "a: " + testVariables["wide"]},
		"NullInBraces":    {"{a: , b: [~]}", "{a: null, b: [null]}"},
		"FoldedUnchanged": {"a: >\n  one\n    two\n  three\n", `a: "one\n  two\nthree\n"`},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := substitute(withVariables(tc.patch))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(decodeValidDocuments([]byte(tc.want)), decodeValidDocuments(got)); diff != "" {
				t.Errorf("-want, +got:\n%s\n%s", diff, got)
			}
		})
	}
}

func TestSubstituteErrors(t *testing.T) {
	for name, tc := range map[string]struct{ patch, want, variable string }{
		"Undefined":  {"a: b\nc: ${gateway}", `line 2 uses the undefined variable "gateway"`, "gateway"},
		"Incomplete": {patch: "a: ${ip", want: "does not start a variable"},
		"Default":    {patch: "a: ${ip:-x}", want: "does not start a variable"},
		"Key":        {patch: "${ip}: a", want: "variable in a key"},
		"AliasAsKey": {patch: "a: &x ${ip}\n*x : b", want: "variable in a key"},
		"Unquoted":   {patch: "a: [${ip}]", want: "needs quotes"},
		"LineBreak":  {patch: "a: ${break}", want: "single line"},
		"TooMuch":    {patch: "a: " + strings.Repeat("${large}", maxSubstituted/maxVariableValue+1), want: "add more than 256 KiB"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := loadPatch(withVariables(tc.patch))
			if pe, ok := errors.AsType[*PatchError](err); !ok || !pe.Malformed || !strings.Contains(pe.Problem, tc.want) {
				t.Errorf("got %v, want a malformed patch with %q", err, tc.want)
			}
			if got := UndefinedVariable(withVariables(tc.patch)); got != tc.variable {
				t.Errorf("got the undefined variable %q, want %q", got, tc.variable)
			}
		})
	}
}

func TestCheckVariable(t *testing.T) {
	for _, v := range [][2]string{
		{"", "a"}, {"1a", "a"}, {"a-b", "a"}, {strings.Repeat("a", 64), "a"},
		{"a", "\r"}, {"a", "\x00"}, {"a", "\u0085"}, {"a", "\u2028"}, {"a", testVariables["large"] + "x"},
	} {
		if CheckVariable(v[0], v[1]) == nil {
			t.Errorf("the variable %q with the value %.20q is accepted", v[0], v[1])
		}
	}
}

// TestValuesCannotInjectYAML checks that any valid value arrives unchanged, in a patch with an unchanged structure.
func TestValuesCannotInjectYAML(t *testing.T) {
	const patch = "a: ${v}\nb: x${v}\nc: ['${v}', {d: \"${v}\"}]\ne: |\n  ${v}\nf: end\n---\n- ${v}\n"
	pieces := []string{
		`"`,
		"'",
		`\`,
		`\n`,
		": ",
		" #",
		"- ",
		"---",
		"...",
		"{",
		"}",
		"[",
		"]",
		",",
		"&a",
		"*a",
		"!!binary ",
		"|",
		">",
		"? ",
		"%",
		"@",
		"`",
		" ",
		"<<",
		"~",
		"null",
		"true",
		"yes",
		"0",
		"7",
		"-",
		".",
		"0x1",
		"1e3",
		"2026-01-01",
		"$patch: delete",
		"${v}",
		"$${",
		"é",
		"\ufeff",
		"\u00a0",
	}
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // The cases must be reproducible.
	for range 3000 {
		var b strings.Builder
		for range random.IntN(6) {
			b.WriteString(pieces[random.IntN(len(pieces))])
		}
		v := b.String()
		got, err := substitute(Patch{Data: []byte(patch), Vars: map[string]string{"v": v}})
		if err != nil {
			t.Fatalf("value %q: %v", v, err)
		}
		var whole any = v
		if n, err := strconv.Atoi(v); err == nil && strconv.Itoa(n) == v {
			whole = n
		} else if v == "true" {
			whole = true
		}
		want := []any{
			map[string]any{"a": whole, "b": "x" + v, "c": []any{v, map[string]any{"d": v}}, "e": v + "\n", "f": "end"}, []any{whole},
		}
		if diff := cmp.Diff(want, decodeValidDocuments(got)); diff != "" {
			t.Fatalf("value %q: -want, +got:\n%s", v, diff)
		}
	}
}

// TestRenderWithVariables checks that a patch with variables has the same result as the patch with their values.
func TestRenderWithVariables(t *testing.T) {
	const link = "apiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\nmtu: ${mtu}\nup: ${on}\naddresses:\n  - address: ${ip}/24\n"
	values := strings.NewReplacer("${ip}", "192.0.2.7", "${mtu}", "9000", "${on}", "true")
	for name, patch := range map[string]string{
		"Documents":      "machine:\n  sysctls:\n    a: ${mtu}\n---\n" + link,
		"EmptyDocuments": "---\n# A comment.\n---\n" + link + "---\n",
		"Operations":     "- op: add\n  path: /machine/sysctls\n  value:\n    a: ${ip}\n",
		"JSON":           `[{"op": "add", "path": "/machine/sysctls", "value": {"a": "${ip}"}}]`,
		"Delete":         "cluster:\n  discovery:\n    $patch: delete\n",
	} {
		t.Run(name, func(t *testing.T) {
			want := render(t, func(in *Input) { in.Patches = patches(values.Replace(patch)) })
			if got := render(t, func(in *Input) { in.Patches = []Patch{withVariables(patch)} }); !bytes.Equal(want, got) {
				t.Errorf("the configurations differ:\n%s", compare(t, want, got).Diff)
			}
		})
	}
	if got := render(t, func(in *Input) { in.Patches = patches("machine: {env: {A: '${ip}'}}") }); !bytes.Contains(got, []byte("${ip}")) {
		t.Error("a patch without substitute was changed")
	}
}

// TestErrorsHideSubstitutedValues covers a patch from a Secret, in which a value combines secret text with a variable.
func TestErrorsHideSubstitutedValues(t *testing.T) {
	for name, patch := range map[string]string{
		"Load":     "machine:\n  sysctls: open-sesame-${mtu}",
		"Apply":    "- op: remove\n  path: /machine/open-sesame-${mtu}",
		"Validate": "cluster:\n  network:\n    dnsDomain: open-sesame_!${mtu}",
	} {
		_, err := Render(testInput(t, func(in *Input) { in.Patches = []Patch{withVariables(patch)} }))
		_, plain := Render(testInput(t, func(in *Input) { in.Patches = patches(strings.ReplaceAll(patch, "${mtu}", "9000")) }))
		if err == nil || plain == nil || strings.Contains(err.Error(), "sesame") != strings.Contains(plain.Error(), "sesame") {
			t.Errorf("%s: got %v, want the same redaction as in: %v", name, err, plain)
		}
	}
}

func TestSecretVariables(t *testing.T) {
	for name, tc := range map[string]struct{ patch, value, want, problem string }{
		"Number":       {patch: "a: ${x}", value: "123", want: `a: "123"`},
		"Structure":    {patch: "a: ${x}", value: "b\nc: d\n---\n", want: `a: "b\nc: d\n---\n"`},
		"FromEditor":   {patch: "a: u:${x}@h", value: "\ufeffp w\r\n", want: `a: "u:p w@h"`},
		"NotRecursive": {patch: "a: ${x}", value: "${ip}", want: `a: "${ip}"`},
		"LinesInText":  {patch: "a: |\n  b: ${x}\n", value: "c\nd: e", problem: "must be the whole value"},
		"Identifier":   {patch: "kind: ${x}", value: "LinkConfig", problem: "in kind, which must be readable"},
		"Alias":        {patch: "a: &v ${x}\n$patch: *v", value: "delete", problem: "in $patch, which must be readable"},
		"Empty":        {patch: "a: ${x}", value: "\n", problem: "is empty"},
		"UTF16":        {patch: "a: ${x}", value: "\xff\xfea\x00", problem: "not UTF-8 text"},
		"Large":        {patch: "a: ${x}", value: strings.Repeat("x", maxSecretValue+1), problem: "larger than 64 KiB"},
	} {
		p := withVariables(tc.patch)
		p.SecretVars = map[string][]byte{"x": []byte(tc.value)}
		got, err := substitute(p)
		if (err != nil) != (tc.problem != "") || (err != nil && !strings.Contains(err.Error(), tc.problem)) {
			t.Errorf("%s: got the error %v, want %q", name, err, tc.problem)
		}
		if diff := cmp.Diff(decodeValidDocuments([]byte(tc.want)), decodeValidDocuments(got)); diff != "" {
			t.Errorf("%s: -want, +got:\n%s", name, diff)
		}
	}
}

func TestPlaceholdersExcuseOnlyTheirOwnErrors(t *testing.T) {
	const link = "{apiVersion: v1alpha1, kind: LinkConfig, name: eth1, addresses: [{address: '${x}'}]}"
	for name, tc := range map[string]struct {
		withVariable, other   string
		isDoubtful, isRefused bool
	}{
		"Valid":             {"machine: {sysctls: {a: '${x}'}}", "machine: {sysctls: {b: c}}", false, false},
		"PlaceholderFails":  {link, "machine: {sysctls: {b: c}}", true, false},
		"OtherPatchFails":   {"machine: {sysctls: {a: '${x}'}}", "machine: {token: other}", false, true},
		"UnknownKeyIsFinal": {"machine: {sysctl: {a: '${x}'}}", "machine: {sysctls: {b: c}}", false, true},
	} {
		in := testInput(t, func(in *Input) { in.Patches = patches(tc.withVariable, tc.other) })
		in.Patches[0].Vars, in.Patches[0].SecretVars = testVariables, map[string][]byte{"x": []byte("(placeholder)")}
		if _, doubt, err := BuildSample(&in); (doubt != "") != tc.isDoubtful || (err != nil) != tc.isRefused {
			t.Errorf("%s: got the doubt %q and the error %v", name, doubt, err)
		}
	}
}
