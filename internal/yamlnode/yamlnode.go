// Package yamlnode edits YAML as a tree of nodes, so that comments, quotes and the order of keys stay as a user has written them. It must
// never expand an alias.
package yamlnode

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Scalar returns a string.
func Scalar(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Mapping returns a map with one entry.
func Mapping(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{Scalar(key), value}}
}

// Index returns the position of a key in the content of a map, or -1. n may be nil.
func Index(n *yaml.Node, key string) int {
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// Child returns the value at a path of keys, or nil.
func Child(n *yaml.Node, path ...string) *yaml.Node {
	for _, key := range path {
		i := Index(n, key)
		if i < 0 {
			return nil
		}
		n = n.Content[i+1]
	}
	return n
}

// Text returns the scalar at a path of keys, or an empty string.
func Text(n *yaml.Node, path ...string) string {
	if value := Child(n, path...); value != nil {
		return value.Value
	}
	return ""
}

// Remove deletes the value at an existing path, and each parent that becomes empty. It returns the comments of the deleted keys.
func Remove(n *yaml.Node, path []string) (comments []string) {
	i := Index(n, path[0])
	if below := n.Content[i+1]; len(path) > 1 {
		if comments = Remove(below, path[1:]); len(below.Content) > 0 {
			return comments
		}
	}
	if c := n.Content[i].HeadComment; c != "" {
		comments = slices.Insert(comments, 0, c)
	}
	n.Content = slices.Delete(n.Content, i, i+2)
	return comments
}

// Put stores a value at a path, and returns its key. It merges a map into an existing one.
func Put(n *yaml.Node, path []string, value *yaml.Node) *yaml.Node {
	i := Index(n, path[0])
	if i < 0 {
		i, n.Content = len(n.Content), append(n.Content, Scalar(path[0]), &yaml.Node{Kind: yaml.MappingNode})
	}
	existing := n.Content[i+1]
	switch {
	case len(path) > 1:
		return Put(existing, path[1:], value)
	case len(existing.Content) == 0 || existing.Kind != yaml.MappingNode || value.Kind != yaml.MappingNode:
		n.Content[i+1] = value
	default:
		for k := 0; k < len(value.Content); k += 2 {
			Put(existing, []string{value.Content[k].Value}, value.Content[k+1])
		}
	}
	return n.Content[i]
}

// HasAlias reports whether a tree refers to an anchor.
func HasAlias(n *yaml.Node) bool {
	return n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, HasAlias)
}

// Decode returns the documents of a YAML stream, with their comments.
func Decode(data []byte) (documents []*yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(data)); ; {
		n := &yaml.Node{}
		if err := d.Decode(n); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, fmt.Errorf("it is not valid YAML: %w", err)
		}
		documents = append(documents, n)
	}
}

// Encode is the inverse of Decode.
func Encode(documents []*yaml.Node) string {
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	for _, d := range documents {
		_ = e.Encode(d) // The nodes come from the parser, and a builder does not fail.
	}
	_ = e.Close()
	return b.String()
}

// Items returns the entries of the list at a path of keys.
func Items(n *yaml.Node, path ...string) []*yaml.Node {
	if list := Child(n, path...); list != nil && list.Kind == yaml.SequenceNode {
		return list.Content
	}
	return nil
}
