package version

import "testing"

func TestResolve(t *testing.T) {
	for name, tc := range map[string]struct{ linked, module, want string }{
		"LinkerFlagWins":   {linked: "v0.2.0", module: "v0.1.0", want: "v0.2.0"},
		"ModuleVersion":    {linked: unknown, module: "v0.1.0", want: "v0.1.0"},
		"NoVersionControl": {linked: unknown, module: "(devel)", want: unknown},
		"NoModule":         {linked: unknown, want: unknown},
	} {
		t.Run(name, func(t *testing.T) {
			if got := resolve(tc.linked, tc.module); got != tc.want {
				t.Errorf("resolve(%q, %q) = %q, want %q", tc.linked, tc.module, got, tc.want)
			}
		})
	}
}
