package machineconfig

import (
	"errors"
	"fmt"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// contract returns the version contract to render with. It is the version that the spec selects, or the one that the cluster was
// created with, or else the desired version. If the running version is older, the running version is used instead.
func (in *Input) contract() (*config.VersionContract, error) {
	c, err := contractOf("versions.talos", in.TalosVersion)
	if err == nil && in.Bundle != nil && in.Bundle.Contract() != "" {
		c, err = contractOf("initial Talos version of the cluster", in.Bundle.Contract())
	}
	if err == nil && in.ConfigVersion != "" {
		c, err = contractOf("configVersion", in.ConfigVersion)
	}
	if err != nil {
		return nil, err
	}
	if in.ContractVersion != "" {
		running, err := contractOf("running Talos version", in.ContractVersion)
		if err != nil {
			return nil, err
		}
		c = olderContract(c, running)
	}
	if in.ConfigVersion == "" && in.Bundle != nil && in.Bundle.Secrets().Secrets.AESCBCEncryptionSecret != "" {
		// A cluster with this key is older than Talos 1.3, whichever version its bundle names.
		c = olderContract(c, config.TalosVersion1_13)
	}
	return c, nil
}

// SameContract reports whether two Talos versions have the same version contract, and therefore render the same configuration.
func SameContract(a, b string) bool {
	x, errX := contractOf("", a)
	y, errY := contractOf("", b)
	return errX == nil && errY == nil && x.Minor == y.Minor
}

func olderContract(a, b *config.VersionContract) *config.VersionContract {
	if a.Greater(b) {
		return b
	}
	return a
}

// contractOf returns the version contract for a Talos version. If the version is newer than the Talos machinery module, the module
// renders the newest format that it supports, which newer machines accept.
func contractOf(field, version string) (*config.VersionContract, error) {
	c, err := config.ParseContractFromVersion(version)
	if err != nil || c.Major != config.TalosVersion1_13.Major {
		return nil, &FieldError{Field: field, Value: version, Problem: "it must be a Talos version, such as v1.13.9"}
	}
	return c, nil
}

// FindContract infers the Talos version that a cluster was created with from the running configuration of one machine. It returns the
// newest of the versions whose rendered configuration differs the least.
func FindContract(in Input) (string, error) {
	newest, err := contractOf("running Talos version", in.ContractVersion)
	if err != nil {
		return "", err
	}
	if in.Bundle == nil || in.Running == nil {
		return "", errors.New("cannot determine the Talos version that the cluster was created with: the machine has no configuration")
	}
	found, least, secrets := "", 0, in.Bundle
	in.ConfigVersion, in.IsDraft = "", true
	var failed error
	for minor := newest.Minor; minor >= 0; minor-- {
		version := fmt.Sprintf("v%d.%d", newest.Major, minor)
		in.Bundle = secrets.WithHistory(version, secrets.Endpoints()...)
		rendered, err := Build(in)
		if err != nil {
			failed = err // The cluster cannot have been created with a version that does not support its spec.
			continue
		}
		if c := Compare(rendered, in.Running); found == "" || c.differences < least {
			found, least = version, c.differences
		}
	}
	if found == "" {
		return "", fmt.Errorf("cannot determine the Talos version that the cluster was created with: %w", failed)
	}
	return found, nil
}
