package prooftest

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeBlock   = regexp.MustCompile("(?s)```.*?```")
	link        = regexp.MustCompile(`\]\(([^):\s]+)\)`) // a URL has a colon
	headingLine = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\w -]`)
	pagePath    = regexp.MustCompile(`docs/[a-z/-]+\.md`)
)

// pages returns the files of the repository that match the patterns. Each pattern must match.
func pages(t *testing.T, patterns ...string) (all []string) {
	t.Helper()
	for _, pattern := range patterns {
		names, err := fs.Glob(os.DirFS("../../.."), pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("no file matches %s (error: %v)", pattern, err)
		}
		all = append(all, names...)
	}
	return all
}

func exists(name string) bool {
	_, err := fs.Stat(os.DirFS("../../.."), name)
	return err == nil
}

// links returns the targets of a page's links, as paths from the top of the repository with their anchors.
func links(t *testing.T, page string) (all []string) {
	t.Helper()
	for _, m := range link.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, page), ""), -1) {
		if strings.HasPrefix(m[1], "#") {
			all = append(all, page+m[1])
		} else {
			all = append(all, path.Join(path.Dir(page), m[1]))
		}
	}
	return all
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(t *testing.T, page string) (all []string) {
	t.Helper()
	for _, m := range headingLine.FindAllStringSubmatch(codeBlock.ReplaceAllString(read(t, page), ""), -1) {
		all = append(all, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}

func TestLinksHaveTargets(t *testing.T) {
	for _, page := range pages(t, "*.md", "*/*.md", "docs/*/*.md") {
		for _, target := range links(t, page) {
			file, anchor, _ := strings.Cut(target, "#")
			if !exists(file) || anchor != "" && !slices.Contains(anchors(t, file), anchor) {
				t.Errorf("%s links to %s, which does not exist", page, target)
			}
		}
	}
}

func TestSourcesNameExistingPages(t *testing.T) {
	err := fs.WalkDir(os.DirFS("../../.."), ".", func(name string, _ fs.DirEntry, err error) error {
		if name == ".git" && exists(".git/HEAD") {
			return fs.SkipDir
		}
		if err != nil || path.Ext(name) != ".go" && path.Ext(name) != ".yaml" {
			return err
		}
		for _, page := range pagePath.FindAllString(read(t, name), -1) {
			if !exists(page) {
				t.Errorf("%s names %s, which does not exist", name, page)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	listed := links(t, "docs/README.md")
	for _, page := range pages(t, "docs/*/*.md") {
		if !slices.Contains(listed, page) {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}

// The main function in the first guide is the body of an example that is compiled.
func TestGuideShowsCompiledCode(t *testing.T) {
	_, body, _ := strings.Cut(read(t, "upgrade/httpserver/example_production_test.go"), "func Example_production() {\n")
	body, _, _ = strings.Cut(body, "\n}\n")
	if want := "func main() {\n" + body + "\n}\n"; !strings.Contains(read(t, "docs/guides/server.md"), want) {
		t.Errorf("docs/guides/server.md must show:\n%s", want)
	}
}
