package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// NewToken makes one that nobody can guess.
func NewToken() string { return rand.Text() }

// policies are sent with each answer. Messages of machines are written by those who run them, so no script and no style but our own files
// ever works, and the browser refuses to make elements of text.
var policies = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"X-Content-Type-Options":       "nosniff",
	"Cache-Control":                "no-store",
}

// guarded answers only those who ask for this page by its name, from this page, and who were let in.
func (p Page) guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range policies {
			w.Header().Set(name, value)
		}
		switch {
		case !p.isOurs(r.Host):
			http.Error(w, "There is no page under this name. Ask for it as it was printed.", http.StatusMisdirectedRequest)
		case !p.fromHere(r):
			http.Error(w, "Other pages may not ask for this one.", http.StatusForbidden)
		case !p.letIn(w, r):
			http.Error(w, "Open the address that ichorctl ui has printed: it ends with a token that lets you in.", http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func (p Page) isOurs(host string) bool {
	return slices.ContainsFunc(p.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// fromHere reports whether no other page has a browser ask. Whoever opens the page names no origin.
func (p Page) fromHere(r *http.Request) bool {
	given := r.Header.Get("Origin")
	if given == "" {
		return true
	}
	origin, err := url.Parse(given)
	return err == nil && p.isOurs(origin.Host)
}

// letIn reports whether somebody has the token. It comes with the address once, and with a cookie from then on.
func (p Page) letIn(w http.ResponseWriter, r *http.Request) bool {
	if p.Token == "" {
		return true
	}
	if p.isToken(r.URL.Query().Get("token")) {
		http.SetCookie(w, &http.Cookie{ // Secure is not set, because loopback has no TLS.
			Name: cookieName(r.Host), Value: p.Token, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode,
		})
		return true
	}
	cookie, err := r.Cookie(cookieName(r.Host))
	return err == nil && p.isToken(cookie.Value)
}

func (p Page) isToken(given string) bool {
	return subtle.ConstantTimeCompare([]byte(given), []byte(p.Token)) == 1
}

// cookieName has the port in it: browsers share cookies among all ports of a host, and two pages may be open.
func cookieName(host string) string {
	_, port, err := net.SplitHostPort(host)
	if err != nil {
		return "ichor"
	}
	return "ichor-" + port
}
