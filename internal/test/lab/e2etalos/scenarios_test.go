package e2etalos

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestSelectScenarios(t *testing.T) {
	all := Scenarios()
	reversed := slices.Clone(all)
	slices.Reverse(reversed)
	for name, tc := range map[string]struct{ names, want []string }{
		"DefaultIsAll":    {want: all},
		"InstallOnly":     {names: []string{"install"}, want: []string{"install"}},
		"ContractOnly":    {names: []string{"contract"}, want: []string{"contract"}},
		"StandaloneOnly":  {names: []string{"import", "shared-hardware"}, want: []string{"shared-hardware", "import"}},
		"One":             {names: []string{"live-change", "live-change"}, want: []string{"install", "live-change"}},
		"OrderIsConstant": {names: reversed, want: all},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, s := range selectScenarios(install, tc.names) {
				got = append(got, s.name)
			}
			if diff := cmp.Diff(tc.want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}
