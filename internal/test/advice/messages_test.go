package advice

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/maesh/provider-ichor/internal/test/nextstep"
)

// speakers lists the packages whose messages appear in conditions and refusals.
var speakers = []string{
	"act",
	"kube/clusterlock",
	"connect",
	"controller/taloscluster",
	"controller/talosmachine",
	"controller/talosmachine/status",
	"controller/talosoperation",
	"decide/bootstrap",
	"decide/configure",
	"decide/deleteguard",
	"decide/etcd",
	"decide/gate",
	"decide/guard",
	"decide/identity",
	"decide/install",
	"decide/installer",
	"decide/operation",
	"decide/planner",
	"decide/promotion",
	"decide/reboot",
	"decide/rejoin",
	"decide/removal",
	"decide/restore",
	"decide/rollout",
	"decide/rotation",
	"decide/step",
	"decide/upgrade",
	"decide/volume",
	"disruption",
	"eviction",
	"machineclass",
	"migrate",
	"survey/drift",
	"topology",
	"topology/roster",
	"validation",
	"webhook",
}

// minActions is the minimum number of actions that must be detected. An action that is reworded with an unlisted verb no longer needs a
// scenario, so only this count reveals the change. Raise it when you add actions. Lower it only when you remove actions from the product.
const minActions = 667

// A text holds the constant parts of the messages in one product statement.
type text struct {
	at string // file and line
	// parts match the string constants of the statement. Each part appears in the composed message.
	parts []*regexp.Regexp
	ways  []*way
}

// A way is one action that a message suggests, or one event that the user can wait for.
type way struct {
	words    string // as in the source
	match    *regexp.Regexp
	followed atomic.Bool
}

// texts returns all product messages that suggest an action.
func texts(t *testing.T) []*text {
	t.Helper()
	var found []*text
	for _, pkg := range speakers {
		files, err := filepath.Glob(filepath.Join("..", "..", filepath.FromSlash(pkg), "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("cannot find Go files in %s: %v", pkg, err)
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

// statements returns the nodes of a file that can each hold one message. It skips Steps functions, because plan steps describe the
// provider's own work and are not advice.
func statements(file *ast.File) []ast.Node {
	var found []ast.Node
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return n.Name.Name != "Steps"
		case *ast.ReturnStmt, *ast.AssignStmt, *ast.ExprStmt, *ast.ValueSpec, *ast.KeyValueExpr:
			found = append(found, n)
		}
		return true
	})
	return found
}

// isRefusal reports whether a statement calls wait, or calls refuse with a literal next step. All decide packages use these function names.
// A next step that is not a literal is detected where it is defined.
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

// own returns the string constants of a statement, excluding nested statements. A concatenation is one string, with %s for each variable.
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
			switch f, ok := c.Fun.(*ast.SelectorExpr); {
			case ok && f.Sel.Name == "ReplaceAll" && len(c.Args) == 3:
				c.Args = c.Args[2:] // The replaced text does not appear in the message.
			case ok && f.Sel.Name == "Join" && fmt.Sprint(f.X) == "strings":
				c.Args = c.Args[:1] // The separator does not appear in a list of one element.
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

// fold joins a concatenation into one format string. constant is false if the expression contains no string literal.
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

// read returns the text of a statement, or nil if the statement suggests no action.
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
		t.Errorf("%s: refusal or wait has no next step; if it has one, add its verb to commands", at)
	}
	return nil
}

var verb = regexp.MustCompile(`%(\[\d+\])?[svdqxw]`)

// pattern returns a regular expression that matches any output of a format string.
func pattern(format string) *regexp.Regexp {
	quoted := regexp.QuoteMeta(strings.TrimSpace(verb.ReplaceAllString(format, "\x00")))
	return regexp.MustCompile("(?s)(?i:" + strings.ReplaceAll(quoted, "\x00", ".*?") + ")")
}

// waysIn returns the actions in a string. Each action extends to the next action or to the end of its sentence.
func waysIn(s string) []*way {
	var found []*way
	all := nextstep.Begins.FindAllStringSubmatchIndex(s, -1)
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
