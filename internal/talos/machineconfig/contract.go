package machineconfig

import (
	"errors"
	"fmt"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// contract is what to render: for the version that the cluster began with, or the declared one if that is not known, or the running one
// if that is older.
func (in *Input) contract() (*config.VersionContract, error) {
	c, err := contractOf("versions.talos", in.TalosVersion)
	if err == nil && in.Bundle != nil && in.Bundle.contract != "" {
		c, err = contractOf("version of Talos that the cluster began with", in.Bundle.contract)
	}
	if err != nil {
		return nil, err
	}
	if in.ContractVersion != "" {
		running, err := contractOf("running version of Talos", in.ContractVersion)
		if err != nil {
			return nil, err
		}
		c = older(c, running)
	}
	if in.Bundle != nil && in.Bundle.secrets.Secrets.SecretboxEncryptionSecret == "" {
		// The secrets of this cluster are in etcd as Talos encrypted them before 1.3. From 1.14 on the machinery renders that key for
		// another cipher, and no API server could read them.
		c = older(c, config.TalosVersion1_13)
	}
	return c, nil
}

// SameContract reports whether a cluster is rendered for in the same way, whichever of two versions of Talos it began with.
func SameContract(a, b string) bool {
	x, errX := contractOf("", a)
	y, errY := contractOf("", b)
	return errX == nil && errY == nil && x.Minor == y.Minor
}

func older(a, b *config.VersionContract) *config.VersionContract {
	if a.Greater(b) {
		return b
	}
	return a
}

// contractOf returns what to render for a version of Talos. For one that is newer than the machinery, the machinery renders
// the newest that it knows, which a newer machine accepts.
func contractOf(field, version string) (*config.VersionContract, error) {
	c, err := config.ParseContractFromVersion(version)
	if err != nil || c.Major != config.TalosVersion1_13.Major {
		return nil, &FieldError{Field: field, Value: version, Problem: "it is not a Talos version such as v1.13.9"}
	}
	return c, nil
}

// FindContract finds out which version of Talos a cluster began with, from what one of its machines runs: the newest version for which
// least of that would change.
func FindContract(in Input) (string, error) {
	newest, err := contractOf("running version of Talos", in.ContractVersion)
	if err != nil {
		return "", err
	}
	if in.Bundle == nil || in.Running == nil {
		return "", errors.New("cannot find out which version of Talos the cluster began with: the machine runs no configuration")
	}
	found, least, secrets := "", 0, in.Bundle
	var failed error
	for minor := newest.Minor; minor >= 0; minor-- {
		version := fmt.Sprintf("v%d.%d", newest.Major, minor)
		in.Bundle = secrets.BeganWith(version, secrets.endpoints...)
		rendered, err := Render(in)
		if err != nil {
			failed = err // An old version may not know what is declared: then the cluster did not begin with it.
			continue
		}
		c, err := Compare(rendered, in.Running)
		if err != nil {
			return "", err
		}
		if found == "" || c.differences < least {
			found, least = version, c.differences
		}
	}
	if found == "" {
		return "", fmt.Errorf("cannot find out which version of Talos the cluster began with: %w", failed)
	}
	return found, nil
}
