// Package redact removes possible secrets from text. It prefers false positives to leaks, and must never depend on the secrets of a
// specific cluster.
package redact

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// Hidden replaces each redacted value.
const Hidden = "***"

// secretSuffixes lists the lowercase suffixes of field names that hold secrets.
var secretSuffixes = []string{"token", "secret", "password", "passphrase", "privatekey", "presharedkey", "auth", "headers", "header"}

// IsSecretField reports whether a field name indicates a secret value.
func IsSecretField(field string) bool {
	field = strings.ToLower(field)
	return slices.ContainsFunc(secretSuffixes, func(n string) bool { return strings.HasSuffix(field, n) })
}

var (
	pemBlock = regexp.MustCompile(`(?s)-----BEGIN [^-]+-----.*?(-----END [^-]+-----|$)`)
	// pemEnd matches the remainder of a PEM block whose start was truncated.
	pemEnd = regexp.MustCompile(`[A-Za-z0-9+/=\s]*-----END [^-]+-----`)
	// longRun matches base64 or hexadecimal strings of at least 32 characters, such as keys, certificates and secretbox secrets.
	longRun = regexp.MustCompile(`[A-Za-z0-9+/_-]{32,}={0,2}`)
	// token matches a bootstrap or trustd token.
	token = regexp.MustCompile(`\b[a-z0-9]{6}\.[a-z0-9]{16}\b`)
	// path matches lowercase words joined by slashes, dashes or underscores, as in the names of images, units and types.
	path = regexp.MustCompile(`^/?[a-z0-9]{1,15}([/_-]+[a-z0-9]{1,15})*/?$`)
	// secretAssignment matches a secret field and its value in YAML, JSON, escaped JSON or a command line.
	secretAssignment = regexp.MustCompile(`(?i)([\w.-]*(?:authorization|` + strings.Join(secretSuffixes, "|") + `)[\\"']*\s*[:=]\s*)` +
		`("(?:[^"\\]|\\.)*"|'[^']*'|(?:(?:bearer|basic) )?[^\s,;}]+)`)
	// urlUserInfo matches the credentials in a URL.
	urlUserInfo = regexp.MustCompile(`://[^/\s@"']+@`)
)

// Keys redacts strings that resemble a key, a certificate or a token.
func Keys(text string) string {
	for _, p := range []*regexp.Regexp{pemBlock, pemEnd, token} {
		text = p.ReplaceAllString(text, Hidden)
	}
	return longRun.ReplaceAllStringFunc(text, func(run string) string {
		// Keep paths and image references, which are also long but are needed for troubleshooting. A key is very unlikely to consist only of
		// short lowercase words and separators.
		if path.MatchString(run) {
			return run
		}
		return Hidden
	})
}

// Text redacts keys, URL credentials and the values of secret fields, such as password=1234.
func Text(text string) string {
	return URLs(secretAssignment.ReplaceAllString(Keys(text), "${1}"+Hidden))
}

// URLs redacts the credentials in URLs.
func URLs(text string) string { return urlUserInfo.ReplaceAllString(text, "://"+Hidden+"@") }

// yamlErrorLine matches the line number in a YAML error. Some errors use the form L2.C1 for line 2.
var yamlErrorLine = regexp.MustCompile(`\b(?:line |L)(\d+)\b`)

// LineSuffix returns only the line number of a YAML error, as a message suffix. The rest of the error may quote a secret from the input.
func LineSuffix(err error) string {
	if at := yamlErrorLine.FindStringSubmatch(err.Error()); at != nil {
		return " (line " + at[1] + ")"
	}
	return ""
}

// OneLine formats an error, including a multi-error, as a single line.
func OneLine(err error) string {
	var many interface{ WrappedErrors() []error }
	if !errors.As(err, &many) {
		return strings.Join(strings.Fields(err.Error()), " ")
	}
	var texts []string
	for _, e := range many.WrappedErrors() {
		texts = append(texts, OneLine(e))
	}
	return strings.Join(texts, "; ")
}
