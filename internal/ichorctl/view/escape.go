package view

import (
	"fmt"
	"strings"
	"unicode"
)

// EscapeControls replaces the characters that control a terminal or reorder text with visible escapes such as \u001b. Each escape starts
// with the given prefix. Line feeds and tabs are kept, and invalid UTF-8 becomes U+FFFD.
func EscapeControls(text, prefix string) string {
	var b strings.Builder
	b.Grow(len(text))
	for _, r := range text {
		if isControl(r) {
			fmt.Fprintf(&b, "%s%04x", prefix, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func isControl(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return unicode.IsControl(r) && r != '\n' && r != '\t'
	}
	return unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) || r == 0xfffe || r == 0xffff // YAML forbids the last two.
}
