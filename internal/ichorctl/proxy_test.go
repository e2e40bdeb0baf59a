package ichorctl

import (
	"strings"
	"testing"
)

func TestCredentialsNameTheProxy(t *testing.T) {
	const proxy = "socks5://user:secret@192.0.2.1:1080"
	t.Setenv(proxyVariable, proxy)
	c := &Call{}
	if err := c.setRoute(""); err != nil {
		t.Fatal(err)
	}
	for key, file := range map[credential]string{
		kubeconfig:  `{apiVersion: v1, kind: Config, clusters: [{name: a, cluster: {server: "https://192.0.2.10:6443"}}]}`,
		talosconfig: `{context: a, contexts: {a: {endpoints: [192.0.2.10]}}}`,
	} {
		got, err := withProxy(c.via, key, []byte("---\n"+file))
		if err != nil || !strings.Contains(string(got), "proxy-url: "+proxy) || !strings.Contains(string(got), "192.0.2.10") {
			t.Errorf("the %s is %s: %v", key, got, err)
		}
	}
}
