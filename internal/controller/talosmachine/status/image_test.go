package status

import (
	"testing"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/decide/configure"
	"github.com/maesh/provider-ichor/internal/decide/facts"
	"github.com/maesh/provider-ichor/internal/survey/drift"
)

// TestEndDeferral checks that a machine with a matching configuration stays deferred while an upgrade waits. Otherwise the upgrade would
// start as soon as its images arrive.
func TestEndDeferral(t *testing.T) {
	for name, tc := range map[string]struct {
		edit func(*drift.Result, *facts.Known[facts.Node])
		want bool
	}{
		"NothingPending":      {func(*drift.Result, *facts.Known[facts.Node]) {}, false},
		"KubernetesImages":    {func(r *drift.Result, _ *facts.Known[facts.Node]) { r.Config.KeepsKubernetes = true }, true},
		"TalosUpgrade":        {func(r *drift.Result, _ *facts.Known[facts.Node]) { r.Config.UpgradeIsDue = true }, true},
		"KubeletAfterServers": {func(r *drift.Result, _ *facts.Known[facts.Node]) { r.KubeletNotice = "waits" }, true},
		"UnknownConfig":       {func(r *drift.Result, _ *facts.Known[facts.Node]) { r.Config.Active = facts.Known[bool]{} }, true},
		"UnknownNode":         {func(_ *drift.Result, n *facts.Known[facts.Node]) { *n = facts.Known[facts.Node]{} }, true},
		"OutdatedNode":        {func(_ *drift.Result, n *facts.Known[facts.Node]) { *n = facts.Of(facts.Node{Outdated: true}) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			result := drift.Result{Config: configure.Config{Active: facts.Of(true), Persistent: facts.Of(true)}}
			node := facts.Of(facts.Node{})
			tc.edit(&result, &node)
			mg := &v1alpha1.TalosMachine{}
			mg.Status.AtProvider.ChangesDeferred = true
			EndDeferral(mg, result, node)
			if got := mg.Status.AtProvider.ChangesDeferred; got != tc.want {
				t.Errorf("changesDeferred = %t, want %t", got, tc.want)
			}
		})
	}
}
