package snapshotstore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// mockCredentials serves STS, the container agent and the instance metadata service. The access key names the source.
func mockCredentials(w http.ResponseWriter, r *http.Request) {
	const expires, keys = "2200-01-01T00:00:00Z", `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t","Expiration":%q}`
	switch path := r.URL.Path; {
	case path == "/sts" && r.FormValue("WebIdentityToken") == "pod-token":
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>`+
			`<Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`+
			`<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
	case path == "/agent" && r.Header.Get("Authorization") == "pod-token":
		fmt.Fprintf(w, keys, "agent", expires)
	case path == "/latest/api/token", path == "/latest/meta-data/iam/security-credentials/":
		fmt.Fprint(w, "role")
	case path == "/latest/meta-data/iam/security-credentials/role":
		fmt.Fprintf(w, keys, "instance", expires)
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

func TestPodIdentity(t *testing.T) {
	var requests atomic.Int32
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		mockCredentials(w, r)
	}))
	defer mock.Close()
	// This transport has no proxy and can connect only to the mock, regardless of the environment and the defaults of minio-go.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != mock.Listener.Addr().String() {
			t.Errorf("the credential chain tried to connect to %s", address)
			return nil, errors.New("only the mock is allowed")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	dir := t.TempDir()
	token, profiles := filepath.Join(dir, "token"), filepath.Join(dir, "profiles")
	if err := errors.Join(os.WriteFile(token, []byte("pod-token"), 0o600),
		os.WriteFile(profiles, []byte("[default]\naws_access_key_id = file\naws_secret_access_key = s\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", dir)
	t.Setenv("AWS_ENDPOINT_URL_STS", mock.URL+"/sts")
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock.URL)

	const failed = "cannot get the AWS credentials of the provider's pod: "
	for name, tc := range map[string]struct {
		env             map[string]string
		signer, wantErr string
	}{
		"Environment": {
			env: map[string]string{
				"AWS_ACCESS_KEY_ID":           "env",
				"AWS_SECRET_ACCESS_KEY":       "s",
				"AWS_SESSION_TOKEN":           "t",
				"AWS_WEB_IDENTITY_TOKEN_FILE": token,
			},
			signer: "env t",
		},
		"WebIdentity": {env: map[string]string{"AWS_WEB_IDENTITY_TOKEN_FILE": token, "AWS_SHARED_CREDENTIALS_FILE": profiles}, signer: "web t"},
		"File":        {env: map[string]string{"AWS_SHARED_CREDENTIALS_FILE": profiles}, signer: "file "},
		"Agent": {
			env:    map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": mock.URL + "/agent", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token},
			signer: "agent t",
		},
		"Instance": {signer: "instance t"},
		"NoSource": {env: map[string]string{"AWS_EC2_METADATA_DISABLED": "true"}, wantErr: failed + "no source of credentials is configured"},
		"FailedAgentIsNotSkipped": {
			env: map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": mock.URL + "/agent"}, wantErr: failed + "403 Forbidden",
		},
		"InvalidFileIsNotSkipped": {
			env:     map[string]string{"AWS_SHARED_CREDENTIALS_FILE": token},
			wantErr: failed + "the file in AWS_SHARED_CREDENTIALS_FILE has no usable profile",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for variable, value := range tc.env {
				t.Setenv(variable, value)
			}
			service, identity, gotErr := newMockS3(), newPodIdentity(transport), ""
			if _, err := serveBucket(t, service, BucketOptions{Identity: identity}).List(t.Context(), "a"); err != nil {
				gotErr = err.Error()
			}
			if diff := cmp.Diff([]string{tc.signer, tc.wantErr}, []string{service.signer, gotErr}); diff != "" {
				t.Fatalf("signer and error: -want, +got:\n%s", diff)
			}
			before := requests.Load()
			_, err := serveBucket(t, service, BucketOptions{Identity: identity}).List(t.Context(), "a")
			if err == nil && requests.Load() != before {
				t.Error("the credentials were not cached")
			}
		})
	}
}

func TestSessionToken(t *testing.T) {
	service := newMockS3()
	_, err := serveBucket(t, service, BucketOptions{SessionToken: "token\n"}).List(t.Context(), "a")
	if err != nil || service.signer != "access token" {
		t.Errorf("List() = %v, signed by %q", err, service.signer)
	}
}
