// Package prooftest checks testdata/promises.txt against the tests that it names, and the README and SECURITY.md
// against that list. It also checks the links and the length of the manual.
package prooftest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const promisesFile = "internal/testsupport/prooftest/testdata/promises.txt"

// A test is named by its package and function: upgrade/internal/machine/swap.TestExecutableCrashes.
var testName = regexp.MustCompile(`^[a-z0-9/]+\.(Test|Fuzz)\w+$`)

// A promise is an entry of promisesFile.
type promise struct {
	Section string
	Line    int
	Tests   []string
}

func readPromises(t *testing.T) []promise {
	t.Helper()
	all, err := parsePromises(read(t, promisesFile))
	if err != nil {
		t.Fatalf("%s: %v", promisesFile, err)
	}
	return all
}

// parsePromises reads the format that the top of promisesFile describes. Each promise must name a test.
func parsePromises(text string) ([]promise, error) {
	var all []promise
	var section string
	for i, line := range strings.Split(text, "\n") {
		content := strings.TrimSpace(line)
		indented := !strings.HasPrefix(line, content)

		switch {
		case content == "" || strings.HasPrefix(content, "#"):
			continue
		case strings.HasPrefix(line, "["):
			section = strings.Trim(content, "[]")
		case !indented:
			all = append(all, promise{Section: section, Line: i + 1})
		case !testName.MatchString(content):
			return nil, fmt.Errorf("line %d: %q is not of the form package.TestName", i+1, content)
		case len(all) == 0 || all[len(all)-1].Section != section:
			return nil, fmt.Errorf("line %d: %s follows no promise", i+1, content)
		default:
			last := &all[len(all)-1]
			last.Tests = append(last.Tests, content)
		}
	}

	for _, p := range all {
		if len(p.Tests) == 0 {
			return nil, fmt.Errorf("line %d: the promise names no test", p.Line)
		}
	}
	return all, nil
}

func TestParsePromises(t *testing.T) {
	got, err := parsePromises("# note\r\n[A]\r\nOne\r\n\ta.TestX\r\n  a/b.FuzzY\r\n\r\n[B]\r\nTwo\r\n\tc.TestZ")
	if err != nil {
		t.Fatal(err)
	}
	want := []promise{
		{Section: "A", Line: 3, Tests: []string{"a.TestX", "a/b.FuzzY"}},
		{Section: "B", Line: 8, Tests: []string{"c.TestZ"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	for _, c := range []struct{ text, want string }{
		{text: "One\nTwo\n\ta.TestX\n", want: "line 1: the promise names no test"},
		{text: "One\n\ta.TestX, a.TestY\n", want: "is not of the form"},
		{text: "\ta.TestX\n", want: "line 1: a.TestX follows no promise"},
		{text: "One\n\ta.TestX\n[B]\n\ta.TestY\n", want: "line 4: a.TestY follows no promise"},
	} {
		if _, err := parsePromises(c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.text, err, c.want)
		}
	}
}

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

func TestNamedTestsExist(t *testing.T) {
	tests := map[string]map[string]bool{}
	for _, p := range readPromises(t) {
		for _, test := range p.Tests {
			dir, name, _ := strings.Cut(test, ".")
			if tests[dir] == nil {
				tests[dir] = testsIn(t, dir)
			}
			if !tests[dir][name] {
				t.Errorf("%s:%d: %s does not exist: name the test that holds this promise", promisesFile, p.Line, test)
			}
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

// Each promise in the README and each adversary in SECURITY.md has an entry.
func TestEveryPromiseIsListed(t *testing.T) {
	listed := map[string]int{}
	for _, p := range readPromises(t) {
		listed[p.Section]++
	}

	_, section, _ := strings.Cut(read(t, "README.md"), "\n## What it promises\n")
	section, _, _ = strings.Cut(section, "\n## ")
	promised := len(regexp.MustCompile(`(?m)^\d+\. `).FindAllString(section, -1))
	if got := listed["Core guarantees"]; promised == 0 || got != promised {
		t.Errorf("the README promises %d things, and %s has %d core guarantees", promised, promisesFile, got)
	}

	actors := len(rows(t, read(t, "SECURITY.md"), "Threat model"))
	if got := listed["Threat model"]; got != actors {
		t.Errorf("SECURITY.md names %d actors, and the threat model in %s has %d", actors, promisesFile, got)
	}
}
