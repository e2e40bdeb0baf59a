package talos

import (
	"encoding/base64"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"
)

// A talosconfig holds the fields of a talosconfig file that the provider uses. The file is user input, and the parser in the Talos
// machinery module panics on an empty context, so that parser is not used.
type talosconfig struct {
	Context  string                        `yaml:"context"`
	Contexts map[string]talosconfigContext `yaml:"contexts"`
}

type talosconfigContext struct {
	CA  string `yaml:"ca"`
	Crt string `yaml:"crt"`
	Key string `yaml:"key"`
}

// ParseTalosconfig returns the credentials of the current context in a talosconfig. It ignores the endpoints and nodes, because every
// machine is contacted at its own address. Errors never include key material.
func ParseTalosconfig(data []byte) (Credentials, error) {
	var cfg talosconfig
	if err := yaml.Unmarshal(data, &cfg); err != nil {
		return Credentials{}, errors.New("cannot parse the talosconfig: invalid YAML or unexpected structure")
	}
	ctx, ok := cfg.Contexts[cfg.Context]
	if !ok {
		return Credentials{}, fmt.Errorf("current context %q does not exist in the talosconfig", cfg.Context)
	}
	var c Credentials
	for _, f := range []struct {
		name, value string
		into        *[]byte
	}{{"ca", ctx.CA, &c.CA}, {"crt", ctx.Crt, &c.Cert}, {"key", ctx.Key, &c.Key}} {
		var err error
		*f.into, err = base64.StdEncoding.DecodeString(f.value)
		if err != nil || len(*f.into) == 0 {
			return Credentials{}, fmt.Errorf("talosconfig context %q has no valid %q: it must be a base64-encoded PEM block", cfg.Context,
				f.name)
		}
	}
	return c, nil
}

// TalosconfigVia returns a talosconfig whose current context uses a proxy.
func TalosconfigVia(data []byte, proxyURL string) ([]byte, error) {
	var cfg struct {
		Context  string                    `yaml:"context"`
		Contexts map[string]map[string]any `yaml:"contexts"`
	}
	if err := yaml.Unmarshal(data, &cfg); err != nil || cfg.Contexts[cfg.Context] == nil {
		return nil, errors.New("cannot parse the talosconfig: invalid YAML or unexpected structure")
	}
	cfg.Contexts[cfg.Context]["proxy-url"] = proxyURL
	return yaml.Marshal(cfg)
}
