package machineconfig

import (
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// A tokenClaim is a property of ServiceAccount tokens. New tokens get the first of the values that an API server accepts.
type tokenClaim struct {
	name, argument, field string
	values                func(config.K8sServiceAccountConfig) []string
}

var tokenClaims = []tokenClaim{
	{"issuer", "service-account-issuer", "issuer.issuerURL or accepted.issuers", func(c config.K8sServiceAccountConfig) []string {
		return append([]string{c.IssuerURL()}, c.AcceptedIssuers()...)
	}},
	{"audience", "api-audiences", "accepted.audiences", config.K8sServiceAccountConfig.APIAudiences},
}

func (t tokenClaim) accepted(c config.Config) (all []string) {
	account, api := c.K8sServiceAccountConfig(), c.K8sAPIServerConfig()
	if account == nil || api == nil {
		return nil
	}
	for _, override := range api.ExtraArgs()[t.argument] {
		all = append(all, strings.Split(override, ",")...)
	}
	if all == nil {
		return t.values(account)
	}
	return all
}

// checkIssuer returns an error if a running API server would reject the tokens that it has issued. It would stay ready, so no health
// check detects that.
func (in *Input) checkIssuer(patched coreconfig.Provider) error {
	if in.Running == nil || in.IsDraft {
		return nil
	}
	hasDocument := slices.ContainsFunc(patched.Documents(), func(d config.Document) bool { return d.Kind() == k8s.KubeServiceAccountConfig })
	if !hasDocument && doctree.Find(in.Running.raw(), k8s.KubeServiceAccountConfig) == nil {
		return nil
	}
	running, err := in.Running.Typed()
	if err != nil {
		return nil //nolint:nilerr // A newer Talos version has settings that this provider cannot read.
	}
	for _, t := range tokenClaims {
		if have := t.accepted(running); len(have) == 0 || slices.Contains(t.accepted(patched), have[0]) {
			continue
		}
		place := t.field + " of a KubeServiceAccountConfig document"
		if !hasDocument {
			place = t.argument + " of cluster.apiServer.extraArgs"
		}
		return &PatchError{Name: "the patches for ServiceAccount tokens", Problem: "the running " + t.name + " is missing, so the tokens of " +
			"all pods would be invalid. Keep it in " + place}
	}
	return nil
}
