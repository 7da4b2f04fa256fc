// Package prooftest checks docs/reference/proofs.md against the tests that it names, and the README and SECURITY.md
// against that page. It also checks the links and the length of the manual.
package prooftest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A named test is a package and a function: `upgrade/internal/machine/swap.TestExecutableCrashes`.
var named = regexp.MustCompile("`([a-z0-9/]+)\\.((?:Test|Fuzz)\\w+)`")

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// rows returns the rows of the first table after heading, by their lines, without its head.
func rows(t *testing.T, page, heading string) (all []string) {
	t.Helper()
	_, rest, found := strings.Cut(page, "\n## "+heading+"\n")
	if !found {
		t.Fatalf("there is no heading %q", heading)
	}
	for line := range strings.Lines(rest) {
		if strings.HasPrefix(line, "|") {
			all = append(all, line)
		} else if len(all) > 0 {
			break
		}
	}
	if len(all) < 3 {
		t.Fatalf("there is no table under %q", heading)
	}
	return all[2:]
}

// Every row of the page names a test, and each test that it names exists.
func TestNamedTestsExist(t *testing.T) {
	page := read(t, "docs/reference/proofs.md")
	tests := map[string]map[string]bool{}
	for _, m := range named.FindAllStringSubmatch(page, -1) {
		dir, name := m[1], m[2]
		if tests[dir] == nil {
			tests[dir] = testsIn(t, dir)
		}
		if !tests[dir][name] {
			t.Errorf("docs/reference/proofs.md names %s.%s, which does not exist: name the test that holds this now", dir, name)
		}
	}
	lines := strings.Split(page, "\n")
	for i, line := range lines {
		head := strings.HasPrefix(line, "|--") || i+1 < len(lines) && strings.HasPrefix(lines[i+1], "|--")
		if strings.HasPrefix(line, "|") && !head && !named.MatchString(line) {
			t.Errorf("docs/reference/proofs.md, line %d names no test: %s", i+1, line)
		}
	}
}

// testsIn returns the names of the tests of a package, on whatever system they run.
func testsIn(t *testing.T, dir string) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../../..", filepath.FromSlash(dir), "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv == nil {
				all[fn.Name.Name] = true
			}
		}
	}
	return all
}

// Each promise in the README and each adversary in SECURITY.md has a row.
func TestEveryPromiseHasARow(t *testing.T) {
	page := read(t, "docs/reference/proofs.md")
	_, promises, _ := strings.Cut(read(t, "README.md"), "\n## What it promises\n")
	promises, _, _ = strings.Cut(promises, "\n## ")
	promised := len(regexp.MustCompile(`(?m)^\d+\. `).FindAllString(promises, -1))
	if got := len(rows(t, page, "Core guarantees")); promised == 0 || got != promised {
		t.Errorf("the README promises %d things, and docs/reference/proofs.md has %d rows for them", promised, got)
	}
	against := len(rows(t, read(t, "SECURITY.md"), "Threat model"))
	if got := len(rows(t, page, "Threat model")); got != against {
		t.Errorf("SECURITY.md names %d, and docs/reference/proofs.md has %d rows for them", against, got)
	}
}
