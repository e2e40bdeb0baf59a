package advice

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// speakers are the packages whose texts people read in conditions and in refusals.
var speakers = []string{
	"act",
	"kube/clusterlock",
	"connect",
	"controller/taloscluster",
	"controller/talosmachine",
	"controller/talosoperation",
	"decide/bootstrap",
	"decide/configure",
	"decide/deleteguard",
	"decide/etcd",
	"decide/guard",
	"decide/install",
	"decide/operation",
	"decide/reboot",
	"decide/rejoin",
	"decide/removal",
	"decide/restore",
	"decide/rollout",
	"decide/rotation",
	"decide/step",
	"decide/upgrade",
	"disruption",
	"eviction",
	"survey/drift",
	"topology",
	"webhook",
}

// A text is what one statement of the product may tell people, as far as it is written down there.
type text struct {
	at string // file and line
	// parts are its sentences, or what of them is constant: each is somewhere in what people read.
	parts []*regexp.Regexp
	ways  []*way
}

// A way is one thing in a text that a person can do, or wait for.
type way struct {
	words    string // as in the source
	match    *regexp.Regexp
	followed atomic.Bool
}

// texts finds all texts of the product that have a way out.
func texts(t *testing.T) []*text {
	t.Helper()
	var found []*text
	for _, pkg := range speakers {
		files, err := filepath.Glob(filepath.Join("..", "..", filepath.FromSlash(pkg), "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("there is nothing in %s: %v", pkg, err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			fset := token.NewFileSet()
			syntax, err := parser.ParseFile(fset, file, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range statements(syntax) {
				if x := read(t, n, strings.TrimPrefix(filepath.ToSlash(fset.Position(n.Pos()).String()), "../../")); x != nil {
					found = append(found, x)
				}
			}
		}
	}
	return found
}

// statements are the smallest parts of a file that say one thing each.
func statements(file *ast.File) []ast.Node {
	var found []ast.Node
	ast.Inspect(file, func(n ast.Node) bool {
		switch n.(type) {
		case *ast.ReturnStmt, *ast.AssignStmt, *ast.ExprStmt, *ast.ValueSpec, *ast.KeyValueExpr:
			found = append(found, n)
		}
		return true
	})
	return found
}

// isRefusal reports whether a statement makes a refusal or a wait, by the names that all of decide has for that, and has its way out
// itself: that of a refusal may be made elsewhere.
func isRefusal(n ast.Node) bool {
	makes := false
	ast.Inspect(n, func(c ast.Node) bool {
		call, ok := c.(*ast.CallExpr)
		if !ok {
			return true
		}
		name := ""
		switch f := call.Fun.(type) {
		case *ast.Ident:
			name = f.Name
		case *ast.SelectorExpr:
			name = f.Sel.Name
		}
		makes = makes || strings.EqualFold(name, "wait")
		if strings.EqualFold(name, "refuse") && len(call.Args) > 1 {
			_, itself := fold(call.Args[1])
			makes = makes || itself
		}
		return true
	})
	return makes
}

// own are the constant texts in a statement that are in no smaller one. A concatenation is one text, with %s for what varies.
func own(n ast.Node) []string {
	var found []string
	ast.Inspect(n, func(c ast.Node) bool {
		if c == nil || c == n {
			return true
		}
		switch c := c.(type) {
		case *ast.ReturnStmt, *ast.AssignStmt, *ast.ExprStmt, *ast.ValueSpec, *ast.KeyValueExpr:
			return false
		case *ast.CallExpr:
			if f, ok := c.Fun.(*ast.SelectorExpr); ok && f.Sel.Name == "ReplaceAll" && len(c.Args) == 3 {
				c.Args = c.Args[2:] // What is replaced is not told.
			}
		case *ast.BinaryExpr:
			if s, constant := fold(c); constant {
				found = append(found, s)
				return false
			}
		case *ast.BasicLit:
			if s, constant := fold(c); constant {
				found = append(found, s)
			}
		}
		return true
	})
	return found
}

// fold a concatenation; constant is false if nothing in it is.
func fold(e ast.Expr) (s string, constant bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		if e.Kind == token.STRING {
			s, err := strconv.Unquote(e.Value)
			return s, err == nil
		}
	case *ast.BinaryExpr:
		if e.Op == token.ADD {
			a, one := fold(e.X)
			b, other := fold(e.Y)
			return a + b, one || other
		}
	}
	return "%s", false
}

// read what a statement says; nil if there is no way in it.
func read(t *testing.T, n ast.Node, at string) *text {
	t.Helper()
	x := &text{at: at}
	for _, s := range own(n) {
		if strings.Count(s, " ") < 2 {
			continue
		}
		x.parts = append(x.parts, pattern(s))
		x.ways = append(x.ways, waysIn(s)...)
	}
	if len(x.ways) > 0 {
		return x
	}
	if len(x.parts) > 0 && isRefusal(n) && strings.HasPrefix(at, "decide/") {
		t.Errorf("%s: a refusal or a wait without a way out. If it has one, its verb is missing in commands", at)
	}
	return nil
}

var verb = regexp.MustCompile(`%(\[\d+\])?[svdqxw]`)

// pattern of what a format becomes.
func pattern(format string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.TrimSpace(verb.ReplaceAllString(format, "\x00")))
	return regexp.MustCompile("(?s)(?i:" + strings.ReplaceAll(quoted, "\x00", ".*?") + ")")
}

// commands are the verbs with which the product tells people what to do.
var commands = []string{
	"accept",
	"add",
	"annotate",
	"approve",
	"boot it",
	"bring",
	"change",
	"compact",
	"correct",
	"create",
	"declare",
	"defragment",
	"delete",
	"disarm",
	"do it",
	"finish",
	"give",
	"have more",
	"import",
	"leave approved",
	"leave its",
	"list",
	"look",
	"lower",
	"name it",
	"name %q",
	"pin",
	"power-cycle",
	"put",
	"reboot",
	"remove",
	"rename",
	"repair",
	"reset",
	"restore",
	"run",
	"save",
	"see",
	"set",
	"shut it",
	"take",
	"try again",
	"uncordon",
	"wait",
	"wipe it",
	"write",
}

// begins matches where a way begins: at a command, or at what is waited for or done without a command.
var begins = regexp.MustCompile(
	`(?i)(?:^|[.;:,(] ?|\bor |\band |\bthen )(?:(?:or|and|then|else) )*((?:` + strings.Join(commands, "|") + `)\b)` +
		`|(waiting until|resumes automatically|go(?:es)? on (?:by itself|then|when)|go first|can be taken|before spec|takes its annotation|` +
		`evicts them|(?:removed|goes) with (?:talosctl|kubectl)|goes before this one|is reset when)`,
)

// waysIn finds the ways in a text. Each is what stands from where it begins to where the next one does, or the sentence ends.
func waysIn(s string) []*way {
	var found []*way
	all := begins.FindAllStringSubmatchIndex(s, -1)
	for i, m := range all {
		from, to := max(m[2], m[4]), len(s)
		if i+1 < len(all) {
			to = max(all[i+1][2], all[i+1][4])
		}
		words := s[from:to]
		if end := strings.Index(words, ". "); end > 0 {
			words = words[:end]
		}
		words = strings.TrimRight(words, " ,;:.(")
		found = append(found, &way{words: words, match: pattern(words)})
	}
	return found
}
