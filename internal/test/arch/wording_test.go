package arch

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	repositoryRoot = "../../.."
	rulesFile      = "hack/wording.txt"
	exceptionsFile = "hack/wording-exceptions.txt"
	baselineFile   = "hack/wording-baseline.txt"
	baselineHeader = "# Wording violations that remain in test code, per package. A count may only fall. To record lower counts, run\n" +
		"# go test ./internal/test/arch -run TestWording -rewrite\n"

	maxExceptions = 30
	// maxVagueWords is the limit per 1,000 words.
	maxVagueWords = 5
)

var rewrite = flag.Bool("rewrite", false, "lower the counts in "+baselineFile)

var (
	vagueWord = regexp.MustCompile(
		`(?i)\b(say(s|ing)?|said|tell(s|ing)?|told|ask(s|ed|ing)?|answer(s|ed|ing)?|beg[iau]ns?|look(s|ed|ing)? at|what(ever)?)\b`)
	clauseAsSubject = regexp.MustCompile(`(?:^[-*#|\d. ]*|[.!?] )((?:What|Who)(?:ever)?)\b[^.?]*(?:\.|$)`)
	allowedTerm     = regexp.MustCompile(`(?i)certificate authorit(y|ies)`)
)

// A wordingRule rejects a phrase and names its replacement.
type wordingRule struct {
	pattern *regexp.Regexp
	advice  string
}

// A violation is a rejected phrase in a passage.
type violation struct {
	passage
	phrase, advice string
}

func (v violation) String() string {
	return fmt.Sprintf("%s:%d: %q: use %q", v.file, v.line, v.phrase, v.advice)
}

// readEntries returns the lines of a file that are not comments.
func readEntries(t *testing.T, name string) []string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(repositoryRoot, name))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(data), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func readWordingRules(t *testing.T) []wordingRule {
	t.Helper()
	var rules []wordingRule
	for _, line := range readEntries(t, rulesFile) {
		expr, advice, ok := strings.Cut(line, " => ")
		pattern, err := regexp.Compile(`(?i)\b(?:` + strings.TrimSpace(expr) + `)\b`)
		if !ok || err != nil {
			t.Fatalf("%s: invalid rule %q: %v", rulesFile, line, err)
		}
		rules = append(rules, wordingRule{pattern, advice})
	}
	return rules
}

func withoutCode(text string) string {
	return allowedTerm.ReplaceAllString(codeSpan.ReplaceAllString(text, "code"), "CA")
}

func findViolations(rules []wordingRule, passages []passage) []violation {
	var found []violation
	for _, p := range passages {
		text := withoutCode(p.text)
		for _, m := range clauseAsSubject.FindAllStringSubmatch(text, -1) {
			found = append(found, violation{p, m[1], "a noun as the subject"})
		}
		for _, r := range rules {
			for _, phrase := range r.pattern.FindAllString(text, -1) {
				found = append(found, violation{p, strings.ToLower(phrase), r.advice})
			}
		}
	}
	return found
}

// TestWording applies hack/wording.txt to the repository.
func TestWording(t *testing.T) {
	passages, err := readProse(repositoryRoot)
	if err != nil {
		t.Fatal(err)
	}
	inTests := map[string][]string{}
	for _, v := range dropExceptions(t, findViolations(readWordingRules(t), passages)) {
		if v.testOnly {
			inTests[path.Dir(v.file)] = append(inTests[path.Dir(v.file)], v.String())
		} else {
			t.Error(v)
		}
	}
	checkBaseline(t, inTests)

	words, vague := map[string]int{}, map[string]int{}
	for _, p := range passages {
		if top, _, nested := strings.Cut(p.file, "/"); !p.testOnly {
			if !nested {
				top = "the root directory"
			}
			words[top] += len(strings.Fields(p.text))
			vague[top] += len(vagueWord.FindAllString(withoutCode(p.text), -1))
		}
	}
	for top, n := range words {
		if vague[top]*1000 > maxVagueWords*max(n, 1000) {
			t.Errorf("%s has %d matches of %s in %d words; the limit is %d per 1,000", top, vague[top], vagueWord, n, maxVagueWords)
		}
	}
}

func dropExceptions(t *testing.T, found []violation) []violation {
	t.Helper()
	entries := readEntries(t, exceptionsFile)
	if len(entries) > maxExceptions {
		t.Errorf("%s has %d entries; the limit is %d", exceptionsFile, len(entries), maxExceptions)
	}
	for _, entry := range entries {
		fields := strings.SplitN(entry, ", ", 3)
		if len(fields) < 3 {
			t.Fatalf("%s: %q is not `path, matched text, reason`", exceptionsFile, entry)
		}
		before := len(found)
		found = slices.DeleteFunc(found, func(v violation) bool { return v.file == fields[0] && v.phrase == fields[1] })
		if len(found) == before {
			t.Errorf("%s: remove the unused entry %q", exceptionsFile, entry)
		}
	}
	return found
}

// checkBaseline compares the violations in test code with the recorded counts. A lower count must be recorded, so it cannot rise again.
func checkBaseline(t *testing.T, violations map[string][]string) {
	t.Helper()
	recorded := map[string]int{}
	for _, entry := range readEntries(t, baselineFile) {
		dir, count, _ := strings.Cut(entry, " ")
		n, err := strconv.Atoi(count)
		if err != nil {
			t.Fatalf("%s: invalid entry %q: %v", baselineFile, entry, err)
		}
		if recorded[dir] = n; violations[dir] == nil {
			violations[dir] = []string{}
		}
	}
	lowered := baselineHeader
	for _, dir := range slices.Sorted(maps.Keys(violations)) {
		switch got, limit := len(violations[dir]), recorded[dir]; {
		case got > limit:
			t.Errorf("test code in %s has %d violations; %s allows %d:\n%s", dir, got, baselineFile, limit, strings.Join(violations[dir], "\n"))
		case got < limit && !*rewrite:
			t.Errorf("test code in %s is down to %d violations; run this test with -rewrite to record that", dir, got)
		}
		if n := min(len(violations[dir]), recorded[dir]); n > 0 {
			lowered += fmt.Sprintf("%s %d\n", dir, n)
		}
	}
	if *rewrite {
		if err := os.WriteFile(filepath.Join(repositoryRoot, baselineFile), []byte(lowered), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWordingFindsViolations(t *testing.T) {
	// The inputs are split with a tilde so that this file passes the check.
	cases := map[string]struct {
		content string
		want    []string
	}{
		"wrapped.md":           {"# Title\n\nIt resumes by\n~itself.\n", []string{"3 by ~itself"}},
		"code.md":              {"Use `bl~ank`.\n\n```\nbl~ank\n```\nA certificate authority, blanket.\n", nil},
		"subject.md":           {"Yes. W~hat is missing fails. Then: is it?\n\nW~hat is missing?\n", []string{"1 W~hat"}},
		"a.yaml":               {"mode: bl~ank\n# No~body reads it.\n", []string{"2 no~body"}},
		"ui/a.js":              {"const bl~ank = 'is par~ked';\n", []string{"1 par~ked"}},
		"cluster/monitoring/a": {"summary: A member of ~etcd is down\n", []string{"1 member of ~etcd"}},
		"a/a.go": {
			"package a\n// An~ew.\nvar s = \"it goes \" +\n\"~on\" + f(\"a tw~in\")",
			[]string{"2 an~ew", "4 tw~in", "3 goes ~on"},
		},
		"a/a_test.go":          {"package a\n// An~ew.\nfunc TestBl~ankDisk() {}", []string{"2 an~ew (counted)", "3 bl~ank"}},
		"internal/test/a/a.go": {"// Package a is bl~ank.\npackage a\nvar s = \"a tw~in\"", []string{"1 bl~ank", "3 tw~in (counted)"}},
	}
	rules := readWordingRules(t)
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			passages, err := extractProse(name, strings.ReplaceAll(tc.content, "~", ""))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, v := range findViolations(rules, passages) {
				got = append(got, fmt.Sprintf("%d %s", v.line, v.phrase)+map[bool]string{true: " (counted)"}[v.testOnly])
			}
			if diff := cmp.Diff(strings.ReplaceAll(strings.Join(tc.want, "\n"), "~", ""), strings.Join(got, "\n")); diff != "" {
				t.Errorf("-want, +got:\n%s", diff)
			}
		})
	}
}
