package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
)

// writeConditions documents the conditions, reasons and annotations, based on the comments of their constants.
func writeConditions(w io.Writer) error {
	fmt.Fprint(w, "# Conditions, reasons and annotations\n\n"+
		"This page explains the values that `kubectl describe` shows. The message of a condition gives the details and the next step.\n"+
		"The [state](../concepts.md#states) that a reason leads to follows in parentheses.\n")
	api, err := parse("apis", "v1alpha1/groupversion_info.go", "v1alpha1/conditions.go", "reasons/reasons.go", "reasons/removal.go",
		"reasons/operation.go", "v1alpha1/annotations.go")
	if err != nil {
		return err
	}
	if err := writeConstants(w, api); err != nil {
		return err
	}
	topology, err := parse("apis/topology/v1alpha1", "groupversion_info.go", "conditions.go")
	if err != nil {
		return err
	}
	return writeConstants(w, topology)
}

// effects names the state that each class of reasons leads to.
var effects = map[reasons.Class]string{
	reasons.Queued:    " (Changing)",
	reasons.Advancing: " (Changing)",
	reasons.Waiting:   " (Waiting)",
	reasons.Delayed:   " (Waiting, then Blocked)",
	reasons.Unstable:  " (Waiting, then Degraded)",
	reasons.Paused:    " (Blocked)",
	reasons.Blocked:   " (Blocked)",
	reasons.Failed:    " (Degraded)",
}

// parse parses the named files in dir, with their comments.
func parse(dir string, names ...string) ([]*ast.File, error) {
	var out []*ast.File
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("cannot parse %q: %w", name, err)
		}
		out = append(out, f)
	}
	return out, nil
}

// writeConstants writes one section for each documented constant block. The first sentence of the block comment is the heading.
func writeConstants(w io.Writer, files []*ast.File) error {
	values := constants(files)
	inWords := func(text string) string { return replaceNames(text, values) }
	for _, f := range files[1:] { // The first file only provides the API group.
		for _, d := range f.Decls {
			block, ok := d.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST || block.Doc == nil || !block.Lparen.IsValid() {
				continue
			}
			title, rest, _ := strings.Cut(oneLine(block.Doc), ". ")
			fmt.Fprintf(w, "\n## %s\n\n", strings.TrimSuffix(title, "."))
			if rest != "" {
				fmt.Fprintf(w, "%s\n\n", inWords(rest))
			}
			for _, s := range block.Specs {
				v := s.(*ast.ValueSpec) // A const block contains only value specs.
				if v.Doc == nil {
					return fmt.Errorf("the constant %s has no comment", v.Names[0].Name)
				}
				effect := ""
				if strings.Contains(title, "easons") || strings.Contains(title, "steps") {
					effect = effects[reasons.ClassOf(values[v.Names[0].Name])]
				}
				fmt.Fprintf(w, "- %s%s\n", inWords(oneLine(v.Doc)), effect)
			}
		}
	}
	return nil
}

// constants returns the values of all string constants by name. It iterates twice, because a constant may refer to a later one.
func constants(files []*ast.File) map[string]string {
	out := map[string]string{}
	for range 2 {
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				if v, ok := n.(*ast.ValueSpec); ok && len(v.Names) == 1 && len(v.Values) == 1 {
					if text, ok := evaluate(v.Values[0], out); ok {
						out[v.Names[0].Name] = text
					}
				}
				return true
			})
		}
	}
	return out
}

// evaluate returns the value of a string literal, a known constant, or a concatenation of both.
func evaluate(e ast.Expr, known map[string]string) (string, bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil && e.Kind == token.STRING
	case *ast.Ident:
		text, ok := known[e.Name]
		return text, ok
	case *ast.BinaryExpr:
		x, okX := evaluate(e.X, known)
		y, okY := evaluate(e.Y, known)
		return x + y, okX && okY && e.Op == token.ADD
	}
	return "", false
}

// replaceNames replaces the names of constants in a comment with their values.
func replaceNames(text string, values map[string]string) string {
	words := strings.Split(text, " ")
	for i, w := range words {
		if name := strings.Trim(w, ",.:;()"); values[name] != "" {
			words[i] = strings.Replace(w, name, "`"+values[name]+"`", 1)
		}
	}
	return strings.Join(words, " ")
}

func oneLine(c *ast.CommentGroup) string { return strings.Join(strings.Fields(c.Text()), " ") }
