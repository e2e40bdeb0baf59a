package machineconfig

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/maesh/provider-ichor/internal/redact"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

// environments lists the fields with environment variables, which often have credentials.
var environments = []string{"env", "environment", "variables"}

// WithPlaceholders returns a configuration without the values of the bundle, and without the keys and passwords from its patches. The
// content of embedded files and manifests remains, unless it has a private key.
func WithPlaceholders(b *pki.Bundle, config []byte) ([]byte, error) {
	controlPlane, everywhere := b.SecretValues()
	certs, own := b.Secrets().Certs, map[string]bool{b.ClusterID(): true}
	public := []string{string(certs.OS.Crt), string(certs.K8s.Crt), string(certs.Etcd.Crt), string(certs.K8sAggregator.Crt)}
	for _, value := range append(append(controlPlane, everywhere...), public...) {
		own[strings.TrimSpace(value)], own[base64.StdEncoding.EncodeToString([]byte(value))] = true, true
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	for decoder := yaml.NewDecoder(bytes.NewReader(config)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			err = encoder.Close()
			return out.Bytes(), err
		}
		if hideScalars(&document, own, false); err != nil || encoder.Encode(&document) != nil {
			return nil, errUnreadable
		}
	}
}

func hideScalars(n *yaml.Node, own map[string]bool, IsSecret bool) {
	switch {
	case n.Kind != yaml.ScalarNode || n.Value == "":
	case own[strings.TrimSpace(n.Value)]:
		n.Value, n.Tag, n.Style = "(from the secrets bundle)", "!!str", 0
	case IsSecret || hasSecretContent(n.Value):
		n.Value, n.Tag, n.Style = hidden, "!!str", 0
	}
	for i, child := range n.Content {
		switch {
		case n.Kind != yaml.MappingNode:
			hideScalars(child, own, IsSecret)
		case i%2 == 1:
			key := n.Content[i-1].Value
			hideScalars(child, own, IsSecret || redact.IsSecretField(key) || slices.Contains(environments, key))
		}
	}
}
