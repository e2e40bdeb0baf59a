package taloscluster

import (
	"maps"
	"testing"
	"time"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
)

// issued returns what a cluster with the given bundle publishes at a time, and what it wants to be published.
func issued(t *testing.T, i int, at time.Time) (managed.ConnectionDetails, desiredCredentials) {
	t.Helper()
	p := &clusterPKI{bundle: parsedBundle(t, i)}
	w := desiredCredentialsOf(newCluster(), controlPlanes(3), p)
	details, err := issueCredentials(newCluster(), p, w, at)
	if err != nil {
		t.Fatalf("issue(...): %v", err)
	}
	return details, w
}

// TestCredentialsNeedRenewal holds that credentials are renewed at half of their life, and at once when they lead elsewhere.
func TestCredentialsNeedRenewal(t *testing.T) {
	const day = 24 * time.Hour
	ours, w := issued(t, 0, testNow)
	older, _ := issued(t, 0, testNow.Add(-30*day))
	others, _ := issued(t, 1, testNow)
	with := func(key string, value []byte) map[string][]byte {
		d := map[string][]byte{}
		maps.Copy(d, ours)
		d[key] = value
		return d
	}
	olderKubeconfig := maps.Clone(older)
	olderKubeconfig[keyTalosconfig] = ours[keyTalosconfig]
	elsewhere := w
	elsewhere.endpoint = "https://192.0.2.99:6443"
	grown := w
	grown.endpoints = append([]string{"192.0.2.10"}, w.endpoints...)

	cases := map[string]struct {
		reason string
		data   map[string][]byte
		wanted desiredCredentials
		after  time.Duration
		want   string // why they are due; empty if they are not
	}{
		"New":        {reason: "What was just issued is as wanted.", data: ours, wanted: w},
		"BeforeHalf": {reason: "Before half of their life nothing is renewed.", data: ours, wanted: w, after: 44 * day},
		"AtHalf": {
			reason: "At half of their life they are renewed.",
			data:   ours,
			wanted: w,
			after:  45 * day,
			want:   "half of their lifetime has elapsed",
		},
		"OneOlder": {
			reason: "The one that expires first decides: the kubeconfig.",
			data:   olderKubeconfig,
			wanted: w,
			after:  15 * day,
			want:   "half of their lifetime has elapsed",
		},
		"OtherOlder": {
			reason: "The one that expires first decides: the talosconfig.",
			data:   with(keyTalosconfig, older[keyTalosconfig]),
			wanted: w,
			after:  15 * day,
			want:   "half of their lifetime has elapsed",
		},
		"Expired": {
			reason: "A provider that was down for long renews them at once.",
			data:   ours,
			wanted: w,
			after:  400 * day,
			want:   "half of their lifetime has elapsed",
		},
		"Nothing": {reason: "Nothing published is due.", wanted: w, want: "kubeconfig is missing"},
		"NoTalosconfig": {reason: "Each of the two must be there.", data: with(keyTalosconfig, nil), wanted: w, want: "talosconfig is " +
			"missing"},
		"Garbage": {
			reason: "What cannot be read is replaced.",
			data:   with(keyKubeconfig, []byte("{")),
			wanted: w,
			want:   "kubeconfig cannot be parsed",
		},
		"EmptyKubeconfig": {
			reason: "A kubeconfig that leads nowhere is replaced.",
			data:   with(keyKubeconfig, []byte("kind: Config")),
			wanted: w,
			want:   "kubeconfig has no current context",
		},
		"EmptyTalosconfig": {
			reason: "A talosconfig that leads nowhere is replaced.",
			data:   with(keyTalosconfig, []byte("context: x")),
			wanted: w,
			want:   "talosconfig has no current context",
		},
		"OtherEndpoint": {reason: "When the endpoint changes, so do they.", data: ours, wanted: elsewhere, want: "kubeconfig points to " +
			"a different endpoint"},
		"OtherMachines": {
			reason: "When control planes come or go, the talosconfig changes.",
			data:   ours,
			wanted: grown,
			want:   "talosconfig points to different control planes",
		},
		"OtherPKI": {reason: "Credentials of another PKI are replaced.", data: others, wanted: w, want: "kubeconfig trusts a different CA"},
		"OtherTalosPKI": {
			reason: "A talosconfig of another PKI is replaced.",
			data:   with(keyTalosconfig, others[keyTalosconfig]),
			wanted: w,
			want:   "talosconfig trusts a different CA",
		},
		"OtherCA": {
			reason: "The CA that is published is that of the PKI.",
			data:   with(keyClusterCA, []byte("x")),
			wanted: w,
			want:   "clusterCA has changed",
		},
		"NoClientCert": {
			reason: "A Secret from an earlier release gets the new keys.",
			data:   with(keyClientCert, nil),
			wanted: w,
			want:   "clientCert differs from the kubeconfig",
		},
		"OtherClientKey": {
			reason: "The key must belong to the certificate.",
			data:   with(keyClientKey, older[keyClientKey]),
			wanted: w,
			want:   "clientKey differs from the kubeconfig",
		},
		"OtherEndpointKey": {
			reason: "The endpoint that is published is the declared one.",
			data:   with(keyEndpoint, []byte("x")),
			wanted: w,
			want:   "the endpoint has changed",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			p := inspectCredentials(&corev1.Secret{Data: tc.data}, tc.wanted)
			got, due := p.needsRenewal(testNow.Add(tc.after))
			if got != tc.want || due != (tc.want != "") {
				t.Errorf("\n%s\ndue(...): %q, %t; want %q", tc.reason, got, due, tc.want)
			}
		})
	}
}

func TestLimitedCredentialsHaveTheirLifetime(t *testing.T) {
	p := &clusterPKI{bundle: parsedBundle(t, 0)}
	w := desiredCredentialsOf(newCluster(), controlPlanes(3), p)
	w.limited = &v1alpha1.LimitedCredentials{
		Name: "team", KubernetesGroups: []string{"a"}, TalosRoles: []string{"os:reader"}, Lifetime: &metav1.Duration{Duration: 10 * time.Minute},
	}
	data, err := issueCredentials(newCluster(), p, w, testNow)
	must(t, err)
	published := inspectCredentials(&corev1.Secret{Data: data}, w)
	for age, want := range map[time.Duration]bool{4 * time.Minute: false, 5 * time.Minute: true} {
		if why, due := published.needsRenewal(testNow.Add(age)); due != want {
			t.Errorf("after %s, the renewal is due: %t (%s)", age, due, why)
		}
	}
	w.limited.Lifetime = nil
	if got := inspectCredentials(&corev1.Secret{Data: data}, w).problem; got != "their lifetime has changed" {
		t.Errorf("got the problem %q for another lifetime", got)
	}
}
