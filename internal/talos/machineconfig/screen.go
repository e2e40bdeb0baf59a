package machineconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/config/container"

	"github.com/maesh/provider-ichor/internal/talos/doctree"
)

// An Origin describes the sources of a running configuration.
type Origin int

// These are the origins of a running configuration.
const (
	// UnknownOrigin may have any value. A diff hides its values.
	UnknownOrigin Origin = iota
	// PublicOrigin has no value from a Secret.
	PublicOrigin
	// SecretOrigin has values from a Secret, whose content may have changed since. Messages also hide its values.
	SecretOrigin
)

// A Screen hides values because of their source. A value is public only if the machine would also have it without any Secret, so its
// name, its shape and the way in which Talos encodes it do not matter. The zero value hides nothing.
type Screen struct {
	hidesDesired bool
	running      Origin
	public       func() publicValues
	texts        func() []string
}

// Screen returns the screen for the configurations of the input. It renders nothing before it is used.
func (in *Input) Screen(running Origin) Screen {
	own := *in
	s := Screen{hidesDesired: slices.ContainsFunc(in.Patches, Patch.hasSecrets), running: running, public: sync.OnceValue(own.publicValues)}
	if s.hidesDesired {
		s.running = SecretOrigin
	}
	if s.running == SecretOrigin {
		s.texts = sync.OnceValue(func() []string { return own.secretTexts(s.public()) })
	}
	return s
}

// publicValues holds the values of the configuration that has no Secrets.
type publicValues struct{ documents, settings, texts map[string]bool }

// settingOf identifies a value at a path. It omits list indexes, which change with the entries from a Secret.
func settingOf(at doctree.Path, v any) string {
	return fmt.Sprintf("%q %v", slices.DeleteFunc(slices.Clone(at), func(step string) bool { return strings.HasPrefix(step, "[") }), v)
}

// publicValues is empty after an error, which hides everything.
func (in *Input) publicValues() publicValues {
	p := publicValues{documents: map[string]bool{}, settings: map[string]bool{}, texts: map[string]bool{}}
	all := in.publicDocuments()
	for _, d := range all {
		p.documents[d.ID] = true
	}
	doctree.WalkLeaves(
		doctree.Merge(all),
		nil,
		func(at doctree.Path, v any) { p.settings[settingOf(at, v)], p.texts[fmt.Sprint(v)] = true, true },
	)
	return p
}

// publicDocuments renders the input without Secrets. It skips the patches that fail without them, and does not validate the result.
func (in *Input) publicDocuments() []doctree.Document {
	generated, err := in.generate()
	if err != nil || checkSizes(in.Patches) != nil {
		return nil
	}
	c, total := generated.Clone(), meter{}
	for _, p := range in.Patches {
		if p.IsSecret {
			continue
		}
		p.SecretVars = maps.Clone(p.SecretVars)
		for name := range p.SecretVars {
			p.SecretVars[name] = []byte(hidden)
		}
		if loaded, err := loadPatch(p); err == nil && total.add(loaded.size) == nil {
			if patched, err := loaded.apply(c); err == nil {
				c = patched
			}
		}
	}
	documents := c.Clone().Documents()
	in.retagPatchedImages(generated, documents)
	in.keepNewerImages(documents)
	whole, err := container.New(documents...)
	if err != nil {
		return nil
	}
	data, _ := encode(whole)
	all, _ := documentsOf(data)
	return all
}

// minHidden is the length from which a value is hidden in a message. A shorter one would match by chance.
const minHidden = 4

// secretTexts returns the values that a message about the input could quote and that are not public, longest first.
func (in *Input) secretTexts(public publicValues) []string {
	var all []string
	add := func(at doctree.Path, v any) {
		s := fmt.Sprint(v)
		_, isBool := v.(bool)
		if len(s) >= minHidden && !isBool && !public.texts[s] && !slices.Contains(syntaxFields, at[len(at)-1]) {
			all = append(all, s, strings.TrimSpace(s))
		}
	}
	for _, p := range in.Patches {
		for _, value := range p.SecretVars {
			text, _ := secretText(value)
			add(doctree.Path{"variable"}, text)
		}
		if p.IsSecret && len(p.Data) <= maxPatch && new(meter).measureYAML(p.Data) == nil {
			for _, tree := range decodeValidDocuments(p.Data) {
				doctree.WalkLeaves(doctree.Normalize(tree), doctree.Path{"patch"}, add)
			}
		}
	}
	desired, _ := Build(*in) // Talos quotes the values as it has encoded them.
	for _, c := range []*Config{desired, in.Running} {
		if c != nil {
			doctree.WalkLeaves(doctree.Merge(c.raw()), nil, add)
		}
	}
	return longestFirst(slices.DeleteFunc(all, func(s string) bool { return s == "" }))
}

// syntaxFields have values that belong to the syntax of a patch.
var syntaxFields = []string{"apiVersion", "kind", "op", "$patch"}

// betweenQuotes matches the text up to the next quotation mark. It cannot tell opening marks from closing ones.
var betweenQuotes = regexp.MustCompile(`["'][^"'\n]{2,}`)

// Hide removes the values from Secrets from a message. It also removes quoted parts of them, such as the port of a URL.
func (s Screen) Hide(message string) string {
	if s.texts == nil || message == "" {
		return message
	}
	return betweenQuotes.ReplaceAllStringFunc(redactStrings(message, s.texts()), func(quoted string) string {
		isPart := func(text string) bool { return !strings.Contains(text, "\n") && strings.Contains(text, quoted[1:]) }
		if !s.public().texts[quoted[1:]] && slices.ContainsFunc(s.texts(), isPart) {
			return quoted[:1] + hidden
		}
		return quoted
	})
}

// HideError applies Hide to the text of an error, which may be nil. errors.As still finds its causes.
func (s Screen) HideError(err error) error {
	if err == nil || s.texts == nil {
		return err
	}
	return screenedError{cause: err, text: s.Hide(err.Error())}
}

type screenedError struct {
	cause error
	text  string
}

func (e screenedError) Error() string { return e.text }
func (e screenedError) Unwrap() error { return e.cause }

// shows reports whether a diff may show a value of the desired or the running configuration.
func (s Screen) shows(at doctree.Path, v any, isRunning bool) bool {
	isScreened := s.hidesDesired || (isRunning && s.running != PublicOrigin)
	return s.public == nil || !isScreened || s.public().settings[settingOf(at, v)]
}

// path hides the name of a document that may come from a Secret.
func (s Screen) path(at doctree.Path) doctree.Path {
	kind, _, hasName := strings.Cut(at[0], "/")
	if !hasName || s.running != SecretOrigin || s.public().documents[at[0]] {
		return at
	}
	return append(doctree.Path{kind + "/" + hidden}, at[1:]...)
}
