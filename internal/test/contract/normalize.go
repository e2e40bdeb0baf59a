package contract

import (
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/grpc/status"

	"github.com/maesh/provider-ichor/internal/talos"
)

var number = regexp.MustCompile(`\d+`)

// placeholders replace values that differ between runs.
var placeholders = []struct {
	pattern *regexp.Regexp
	with    string
}{
	{regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`), "<uuid>"},
	{regexp.MustCompile(`sha256:[0-9a-f]{64}`), "<digest>"},
	{regexp.MustCompile(`\bPID \d+`), "PID <pid>"},
	{regexp.MustCompile(`\s+`), " "},
	{regexp.MustCompile(` diff: .*`), " diff: <diff>"},
}

// describe returns the normalized text of a result. An error replaces the result.
func (s *Suite) describe(result any, err error) string {
	text := fmt.Sprintf("%+v", result)
	switch class := talos.ClassOf(err); {
	case class != 0:
		text = fmt.Sprintf("error %s: %s", class, talos.CauseOf(err))
	case err != nil:
		text = fmt.Sprintf("gRPC error %s: %s", status.Code(err), status.Convert(err).Message())
	}
	text = strings.NewReplacer(
		s.first.Address, "<first address>", s.first.UUID, "<first UUID>", s.second.Address, "<second address>", s.second.UUID, "<second UUID>",
	).Replace(text)
	for _, p := range placeholders {
		text = p.pattern.ReplaceAllString(text, p.with)
	}
	return strings.TrimSpace(text)
}
