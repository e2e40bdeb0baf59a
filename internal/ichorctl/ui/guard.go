package ui

import (
	"crypto/subtle"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// securityHeaders are set on every response. Messages from machines are untrusted, so the browser may load only the scripts and styles of
// this server, and may not parse strings as HTML.
var securityHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"X-Content-Type-Options":       "nosniff",
	"Cache-Control":                "no-store",
}

// withAccessChecks rejects requests that bypass the proxy, or have an unknown host, a foreign origin or no valid token.
func (p Page) withAccessChecks(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range securityHeaders {
			w.Header().Set(name, value)
		}
		switch {
		case !p.isFromProxy(r):
			http.Error(w, "The request lacks the secret of the proxy. Open the public address of the UI.", http.StatusForbidden)
		case !p.isAllowedHost(r.Host):
			http.Error(w, "Unknown host name. Use the URL that ichorctl ui printed.", http.StatusMisdirectedRequest)
		case !p.isSameOrigin(r):
			http.Error(w, "Cross-origin requests are not allowed.", http.StatusForbidden)
		case !p.authenticate(w, r):
			http.Error(w, "Missing or invalid token. Open the full URL that ichorctl ui printed.", http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// ProxyHeader is the header in which the proxy sends its secret.
const ProxyHeader = "X-Ichor-Proxy-Secret"

func (p Page) isFromProxy(r *http.Request) bool {
	return p.ProxySecret == "" || subtle.ConstantTimeCompare([]byte(r.Header.Get(ProxyHeader)), []byte(p.ProxySecret)) == 1
}

func (p Page) isAllowedHost(host string) bool {
	return slices.ContainsFunc(p.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// isSameOrigin reports whether a request comes from this page. Direct navigation sends no Origin header and is allowed.
func (p Page) isSameOrigin(r *http.Request) bool {
	given := r.Header.Get("Origin")
	if given == "" {
		return true
	}
	origin, err := url.Parse(given)
	return err == nil && p.isAllowedHost(origin.Host)
}

// authenticate reports whether a request has a valid token. The first request carries the token in its URL, and later requests carry it
// in a cookie.
func (p Page) authenticate(w http.ResponseWriter, r *http.Request) bool {
	if p.Token == "" {
		return true
	}
	if p.isToken(r.URL.Query().Get("token")) {
		http.SetCookie(w, &http.Cookie{ // Secure is not set, because loopback has no TLS.
			Name: cookieName(r.Host), Value: p.Token, Path: "/", HttpOnly: true, SameSite: http.SameSiteLaxMode, // Links from other sites work.
		})
		return true
	}
	cookie, err := r.Cookie(cookieName(r.Host))
	return err == nil && p.isToken(cookie.Value)
}

func (p Page) isToken(given string) bool {
	return subtle.ConstantTimeCompare([]byte(given), []byte(p.Token)) == 1
}

// cookieName includes the port, because browsers share cookies across the ports of a host and several UI servers may be running.
func cookieName(host string) string {
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		return "ichor"
	}
	return "ichor-" + port
}
