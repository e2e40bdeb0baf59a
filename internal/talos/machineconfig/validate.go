package machineconfig

import (
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/go-multierror"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"

	"github.com/maesh/provider-ichor/internal/compat"
	"github.com/maesh/provider-ichor/internal/redact"
)

// metal is the Talos validation mode for a machine that is installed to disk.
type metal struct{}

func (metal) String() string        { return "metal" }
func (metal) RequiresInstall() bool { return true }
func (metal) InContainer() bool     { return false }

// A newerRule is an error of the Talos machinery module that an older supported Talos version does not report.
type newerRule struct {
	since, text string
	// isNew is nil if the whole rule is new.
	isNew func(coreconfig.Provider) bool
}

var newerRules = []newerRule{
	{since: "v1.13", text: "forwardKubeDNSToHost requires hostDNS.enabled"},
	{since: "v1.14", text: "mount config is not allowed for the"},
	{since: "v1.14", text: "client identity: certificate: unexpected PEM block type"},
	{since: "v1.14", text: "KubeSpan requires cluster discovery", isNew: func(c coreconfig.Provider) bool {
		cluster := c.RawV1Alpha1().ClusterConfig // Earlier versions also accept the Kubernetes registry.
		return cluster != nil && cluster.ClusterDiscoveryConfig != nil && cluster.ClusterDiscoveryConfig.Enabled()
	}},
}

// validate returns an error if the running or the desired Talos version would reject the configuration, as far as that can be checked
// without the machine. The error is not redacted and may quote the configuration. Package compat checks the Kubernetes version.
func (in *Input) validate(c coreconfig.Provider) error {
	_, err := c.ValidateAsClient(metal{}, validation.WithLocal())
	newest := compat.Latest([]string{in.TalosVersion, in.ContractVersion})
	applies := func(problem error) bool {
		return !slices.ContainsFunc(newerRules, func(r newerRule) bool {
			return compat.HasNewerMinor(r.since, newest) && strings.Contains(problem.Error(), r.text) && (r.isNew == nil || r.isNew(c))
		})
	}
	if err == nil || !slices.ContainsFunc(singleErrors(err), applies) {
		return nil
	}
	return errors.New(redact.OneLine(err))
}

// singleErrors returns the errors that Talos has combined.
func singleErrors(err error) (all []error) {
	var parts []error
	if list, ok := errors.AsType[*multierror.Error](err); ok {
		parts = list.Errors
	} else if joined, ok := errors.AsType[joinedError](err); ok {
		parts = joined.Unwrap()
	} else {
		return []error{err}
	}
	for _, part := range parts {
		all = append(all, singleErrors(part)...)
	}
	return all
}

type joinedError interface {
	error
	Unwrap() []error
}
