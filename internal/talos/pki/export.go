package pki

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"
)

// An exportFile is a Talos secrets bundle with one more section, which talosctl ignores.
type exportFile struct {
	secrets.Bundle `yaml:",inline"`

	History history `yaml:"ichor"`
}

// A history has the values from a cluster's past that its machine configurations depend on.
type history struct {
	TalosVersion string   `yaml:"talosVersion,omitempty"`
	Endpoints    []string `yaml:"endpoints,omitempty"`
}

func (h history) check() error {
	if _, err := contractOf("ichor.talosVersion", h.TalosVersion); err != nil && h.TalosVersion != "" {
		return err
	}
	if slices.ContainsFunc(h.Endpoints, func(endpoint string) bool {
		u, err := url.Parse(endpoint)
		return err != nil || u.Scheme != "https" || u.Host == "" || strings.Contains(endpoint, ",")
	}) {
		return errors.New("ichor.endpoints has an entry that is not an https URL")
	}
	return nil
}

// Export encodes the secrets and the history, which together are everything that a rebuild needs besides the manifests and a snapshot.
func (b *Bundle) Export() ([]byte, error) {
	data, err := yaml.Marshal(exportFile{Bundle: *b.secrets, History: history{TalosVersion: b.contract, Endpoints: b.endpoints}})
	if err != nil {
		return nil, errors.New("cannot encode the secrets bundle")
	}
	return data, nil
}
