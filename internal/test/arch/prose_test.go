package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A passage is one paragraph, comment or message, with wrapped lines joined.
type passage struct {
	file string
	line int
	text string
	// testOnly marks text in tests and the lab, which is only counted. Their package comments, test names and demo output are not testOnly.
	testOnly bool
}

var (
	codeSpan = regexp.MustCompile("`[^`]*`|\\]\\([^)]*\\)|https?://\\S+|--[a-z-]+|\\b\\w+(\\.[a-zA-Z]\\w+)+")
	hashText = regexp.MustCompile(`(?:^|\s)#+ ?(.*)$`)
	jsText   = regexp.MustCompile(`(?:^|\s)(?://|/?\*+)\s(.*)$`)
	quoted   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'` + "|`[^`]*`|>[^<>]+<")
	newBlock = regexp.MustCompile(`^\s*([-*|#]|\d+\.)`)
	wordHead = regexp.MustCompile(`([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])`)
)

// readProse returns the text of every file under root that the wording check covers.
func readProse(root string) ([]passage, error) {
	var all []passage
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if d.Name() == "testdata" || slices.Contains([]string{".git", "bin", "dist", "hack/tools"}, name) {
				return fs.SkipDir
			}
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		found, err := extractProse(name, string(data))
		all = append(all, found...)
		return err
	})
	return all, err
}

// extractProse returns the text of one file, depending on its type.
func extractProse(name, content string) ([]passage, error) {
	switch ext := path.Ext(name); {
	case ext == ".go":
		return extractGo(name, content)
	case ext == ".md":
		inCode := false
		return joinLines(name, content, func(line string) string {
			if strings.HasPrefix(strings.TrimSpace(line), "```") {
				inCode = !inCode
				return ""
			}
			if inCode {
				return ""
			}
			return line
		}), nil
	case strings.HasPrefix(name, "cluster/monitoring/"), strings.HasPrefix(name, "package/") && path.Base(name) == "crossplane.yaml":
		return joinLines(name, content, func(line string) string { return line }), nil
	case ext == ".yaml", ext == ".yml", name == "Makefile", name == ".ci/run":
		return joinLines(name, content, func(line string) string { return firstGroup(hashText, line) }), nil
	case ext == ".js", ext == ".html", ext == ".css":
		return joinLines(name, content, extractUI), nil
	}
	return nil, nil
}

func firstGroup(re *regexp.Regexp, line string) string {
	if m := re.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

// extractUI returns the comment or the strings in a line of the web UI.
func extractUI(line string) string {
	if comment := firstGroup(jsText, line); comment != "" {
		return comment
	}
	var texts []string
	for _, s := range quoted.FindAllString(line, -1) {
		if strings.Contains(s, " ") {
			texts = append(texts, s[1:len(s)-1]+".")
		}
	}
	return strings.Join(texts, " ")
}

// joinLines joins the text of adjacent lines. A line without text, a list item, a table row or a heading starts a new passage.
func joinLines(name, content string, textOf func(line string) string) []passage {
	var out []passage
	open := false
	for i, line := range strings.Split(content, "\n") {
		text := strings.TrimSpace(textOf(line))
		if open && text != "" && !newBlock.MatchString(text) {
			out[len(out)-1].text += " " + text
		} else if text != "" {
			out = append(out, passage{file: name, line: i + 1, text: text})
		}
		open = text != ""
	}
	return out
}

// extractGo returns the comments, the messages and the test names in a Go file.
func extractGo(name, content string) ([]passage, error) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, content, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil || ast.IsGenerated(f) {
		return nil, err
	}
	inDir := func(dir string) bool { return strings.HasPrefix(name, dir+"/") }
	isTestFile := strings.HasSuffix(name, "_test.go")
	isTest := isTestFile || slices.ContainsFunc(otherSide, inDir)
	isDemo := !isTestFile && (inDir("internal/test/lab/demo") || inDir("cmd"))

	var out []passage
	add := func(n ast.Node, text string, testOnly bool) {
		out = append(out, passage{name, fset.Position(n.Pos()).Line, strings.Join(strings.Fields(text), " "), testOnly})
	}
	for _, c := range f.Comments {
		add(c, c.Text(), isTest && c != f.Doc)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if fn, ok := n.(*ast.FuncDecl); ok && isTestFile && strings.HasPrefix(fn.Name.Name, "Test") {
			add(fn, wordHead.ReplaceAllString(strings.TrimPrefix(fn.Name.Name, "Test"), "$1$3 $2$4"), false)
		}
		return true
	})
	inspectStrings(f, func(n ast.Node, text string) {
		if strings.Contains(text, " ") {
			add(n, text, isTest && !isDemo)
		}
	})
	return out, nil
}

// inspectStrings calls found for each string literal, with concatenations joined and %s in place of other operands.
func inspectStrings(root ast.Node, found func(ast.Node, string)) {
	var join func(e ast.Expr) string
	join = func(e ast.Expr) string {
		if b, ok := e.(*ast.BinaryExpr); ok && b.Op == token.ADD {
			return join(b.X) + join(b.Y)
		}
		if lit, ok := e.(*ast.BasicLit); ok {
			text, _ := strconv.Unquote(lit.Value) // Numbers have no text.
			return text
		}
		inspectStrings(e, found)
		return "%s"
	}
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Field: // Struct tags are not prose.
			return false
		case *ast.BasicLit:
			found(n, join(n))
		case *ast.BinaryExpr:
			if n.Op == token.ADD {
				found(n, join(n))
				return false
			}
		}
		return true
	})
}
