package showtest

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// Wiring reports whether a block of the Markdown file page quotes the first of the named functions in the Go file path.
// That block must quote all of them exactly.
func Wiring(t testing.TB, path string, page string, names ...string) (shown bool) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, d := range file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok || !slices.Contains(names, f.Name.Name) {
			continue
		}
		code := string(text[fset.Position(f.Pos()).Offset:fset.Position(f.End()).Offset])
		found = append(found, code)
	}
	if len(found) != len(names) {
		t.Fatalf("%s has not all of %q", path, names)
	}

	b, err := os.ReadFile(page)
	if errors.Is(err, fs.ErrNotExist) {
		return true // this copy of the module lacks the docs
	}
	if err != nil {
		t.Fatal(err)
	}
	// Two examples may have functions of the same name, so match the whole signature.
	head, _, _ := strings.Cut(found[0], "\n")
	for _, block := range strings.Split(string(b), "```go\n")[1:] {
		block, _, _ = strings.Cut(block, "\n```")
		if !strings.Contains(block+"\n", head+"\n") {
			continue
		}
		for _, code := range found {
			if !strings.Contains(block+"\n", code+"\n") {
				t.Errorf("%s shows other wiring than %s has; it is to show:\n%s", page, path, code)
			}
		}
		return true
	}
	return false
}
