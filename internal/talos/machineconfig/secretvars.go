package machineconfig

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxSecretValue is the size limit of a variable from a Secret. It covers a certificate chain.
const maxSecretValue = 64 << 10

// secretText returns the value of a variable from the data of a Secret key. It removes what editors and shells add to a file: a byte
// order mark, carriage returns, and the line break after a single line.
func secretText(data []byte) (string, error) {
	if len(data) > maxSecretValue {
		return "", fmt.Errorf("its value is larger than %d KiB", maxSecretValue>>10)
	}
	text := strings.ReplaceAll(strings.TrimPrefix(string(data), "\ufeff"), "\r\n", "\n")
	if line := strings.TrimRight(text, "\n"); !strings.Contains(line, "\n") {
		text = line
	}
	isBinary := func(r rune) bool {
		return r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.In(r, unicode.Zl, unicode.Zp))
	}
	switch {
	case text == "":
		return "", errors.New("its value is empty")
	case !utf8.ValidString(text) || strings.ContainsFunc(text, isBinary):
		return "", errors.New("its value is not UTF-8 text")
	}
	return text, nil
}

// BuildSample is like Build for an input whose SecretVars are placeholders. Talos may reject a placeholder where it accepts the real
// value. The patches with SecretVars are then omitted from the result and from the input, and doubt is that rejection.
func BuildSample(in *Input) (c *Config, doubt string, err error) {
	hasVars := func(p Patch) bool { return len(p.SecretVars) > 0 }
	c, err = Build(*in)
	rejection, isPatch := errors.AsType[*PatchError](err)
	if !isPatch || !slices.ContainsFunc(in.Patches, hasVars) || checkSizes(in.Patches) != nil {
		return c, "", err
	}
	for _, p := range in.Patches {
		_, err := loadPatch(p)
		if pe, ok := errors.AsType[*PatchError](err); ok && (!pe.isValue || !hasVars(p)) {
			return nil, "", pe
		}
	}
	all := in.Patches
	in.Patches = slices.DeleteFunc(slices.Clone(all), hasVars)
	c, err = Build(*in)
	if pe, ok := errors.AsType[*PatchError](err); ok && pe.Problem == rejection.Problem {
		in.Patches = all
		return nil, "", pe // Another patch is the cause.
	}
	return c, rejection.Error(), err
}
