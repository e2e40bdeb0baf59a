package machineconfig

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/maesh/provider-ichor/internal/talos/pki"
)

func withForm(form string, b *pki.Bundle, running *Config) func(*Input) {
	return func(in *Input) {
		in.Bundle, in.TalosVersion, in.ContractVersion, in.ConfigVersion, in.Running = b, "v1.14.1", "v1.14.1", form, running
	}
}

// TestConversionKeepsEncryptionKeys converts a cluster in both directions. The prefix of a stored Secret names its provider and its key.
func TestConversionKeepsEncryptionKeys(t *testing.T) {
	const key = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
	for name, secrets := range map[string][2]string{"secretbox": {key, ""}, "aescbc": {"", key}, "both": {key, key}} {
		b := cloneBundle(t)
		b.Secrets().Secrets.SecretboxEncryptionSecret, b.Secrets().Secrets.AESCBCEncryptionSecret = secrets[0], secrets[1]
		b = b.WithHistory("v1.13.9")
		var running *Config
		for _, form := range []string{"v1.13", "v1.14", "v1.13"} {
			data := render(t, withForm(form, b, running))
			if hasDocument := strings.Contains(string(data), "KubeEtcdEncryptionConfig"); hasDocument != (form == "v1.14") {
				t.Errorf("%s: the form %s has a KubeEtcdEncryptionConfig: %t", name, form, hasDocument)
			}
			running = parse(t, data)
			if !slices.Equal(encryptionKeys(running.raw()), mainKeys(secrets[0], secrets[1])) {
				t.Errorf("%s: the form %s has other keys", name, form)
			}
		}
	}
}

func TestRunningIssuerIsKept(t *testing.T) {
	const document = "apiVersion: v1alpha1\nkind: KubeServiceAccountConfig\n"
	const url = "'https://oidc.example.org'"
	build := func(form string, running *Config, patch string) ([]byte, error) {
		in := testInput(t, withForm(form, testBundle(t), running))
		in.Patches = patches(patch)
		return Render(in)
	}
	data, err := build("v1.14", nil, document+"issuer: {issuerURL: "+url+"}")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ form, patch, want string }{
		{"v1.14", "machine: {}", "the running issuer is missing"},
		{"v1.14", document + "accepted: {issuers: [" + url + "]}", "the running audience is missing"},
		{"v1.14", document + "accepted: {issuers: [" + url + "], audiences: [other, " + url + "]}", ""},
		{"v1.13", "machine: {}", "Keep it in service-account-issuer of cluster.apiServer.extraArgs"},
		{"v1.13", "cluster: {apiServer: {extraArgs: {service-account-issuer: " + url + ", api-audiences: " + url + "}}}", ""},
	} {
		if _, err := build(tc.form, parse(t, data), tc.patch); (err == nil) != (tc.want == "") || !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s with %s: got %v, want %q", tc.form, tc.patch, err, tc.want)
		}
	}
}

func TestSchedulingInBothForms(t *testing.T) {
	for _, form := range []string{"v1.12", "v1.14"} {
		for _, isAllowed := range []bool{false, true} {
			in := testInput(t, withForm(form, testBundle(t), nil))
			in.AllowsScheduling = isAllowed
			c, err := Build(in)
			if err != nil {
				t.Fatal(err)
			}
			if s, err := c.Settings(); err != nil || s.HasTaints == isAllowed {
				t.Errorf("%s: scheduling is allowed: %t, but the Node has a taint: %t (%v)", form, isAllowed, s.HasTaints, err)
			}
		}
	}
}
