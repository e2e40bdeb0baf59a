// Command links checks that every link to a file or heading in the repository resolves. It checks Markdown links, and references to
// manual pages in source and YAML files. It must never use the network. Run it from the repository root.
package main

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan     = regexp.MustCompile("`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	// pageReference matches a manual page in a comment, a message or a runbook URL.
	pageReference = regexp.MustCompile(`(?:[\s("]|/blob/main/)(docs/[\w/-]+\.md(?:#[\w-]+)?)`)
	heading       = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor   = regexp.MustCompile(`[^\pL\pN _-]`)
)

func main() {
	broken, err := findBrokenLinks(os.DirFS("."))
	if err != nil {
		broken = append(broken, err.Error())
	}
	if len(broken) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(broken, "\n"))
		os.Exit(1)
	}
}

// findBrokenLinks returns one message for each link that does not resolve.
func findBrokenLinks(tree fs.FS) ([]string, error) {
	var broken []string
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "bin", "dist", "hack/links"}, name):
			return fs.SkipDir
		case d.IsDir() || !slices.Contains([]string{".md", ".go", ".yaml", ".yml", ".txt", ""}, path.Ext(name)):
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		for _, link := range linksIn(name, string(data)) {
			if problem := checkLink(tree, link); problem != "" {
				broken = append(broken, fmt.Sprintf("%s: %s: %s", name, link, problem))
			}
		}
		return err
	})
	return broken, err
}

// linksIn returns the links in a file, relative to the repository root.
func linksIn(name, content string) []string {
	var links []string
	if path.Ext(name) != ".md" {
		for _, m := range pageReference.FindAllStringSubmatch(content, -1) {
			links = append(links, m[1])
		}
		return links
	}
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(content, ""), "")
	for _, m := range markdownLink.FindAllStringSubmatch(prose, -1) {
		switch link := m[1]; {
		case strings.Contains(link, ":"): // An external URL.
		case strings.HasPrefix(link, "#"):
			links = append(links, name+link)
		default:
			links = append(links, path.Join(path.Dir(name), link))
		}
	}
	return links
}

// checkLink returns the reason why a link does not resolve, or an empty string.
func checkLink(tree fs.FS, link string) string {
	name, anchor, _ := strings.Cut(link, "#")
	if _, err := fs.Stat(tree, name); err != nil {
		return "no such file"
	}
	if anchor == "" {
		return ""
	}
	data, err := fs.ReadFile(tree, name)
	if err != nil {
		return err.Error()
	}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(data), ""), -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor {
			return ""
		}
	}
	return "no such heading"
}
