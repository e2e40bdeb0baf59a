package kit

import (
	"net/http"
	"net/http/httptest"

	"k8s.io/client-go/rest"
)

// RESTConfig returns a client configuration for an API server in memory, which responds to each path with a JSON body.
func RESTConfig(bodies map[string]string) *rest.Config {
	return &rest.Config{Host: "http://cluster.invalid", Transport: responses(bodies)}
}

type responses map[string]string

func (all responses) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	body, ok := all[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
	}
	_, _ = w.WriteString(body)
	return w.Result(), nil
}
