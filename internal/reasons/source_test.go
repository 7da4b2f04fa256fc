package reasons

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/deptest"
)

const (
	root = "../.."
	self = "internal/reasons"
)

// source returns the module's Go files of all operating systems, without tests, by their directories.
func source(t *testing.T, set *token.FileSet) map[string][]*ast.File {
	t.Helper()
	files, err := deptest.Load(os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string][]*ast.File{}
	for _, f := range files {
		if f.Test {
			continue
		}
		name := path.Join(root, f.Package, f.Name)
		syntax, err := parser.ParseFile(set, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		packages[f.Package] = append(packages[f.Package], syntax)
	}
	return packages
}

// sentences returns the comment of each constant in files, by the constant's name, which has to be its value too.
func sentences(t *testing.T, files []*ast.File) map[string]string {
	t.Helper()
	all := map[string]string{}
	inspect(files, func(n ast.Node) {
		spec, ok := n.(*ast.ValueSpec)
		if !ok {
			return
		}
		name := spec.Names[0].Name
		if len(spec.Values) != 1 || spec.Type != nil || literal(spec.Values[0]) != name {
			t.Errorf("%s has to be declared as %[1]s = %[1]q", name)
		}
		all[name] = strings.Join(strings.Fields(spec.Doc.Text()), " ")
	})
	if len(all) == 0 {
		t.Fatal("found no reasons")
	}
	return all
}

func inspect(files []*ast.File, visit func(ast.Node)) {
	for _, f := range files {
		for n := range ast.Preorder(f) {
			visit(n)
		}
	}
}

// literal returns the value of n if it is a string literal, and "" otherwise.
func literal(n ast.Node) string {
	lit, ok := n.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return ""
	}
	value, _ := strconv.Unquote(lit.Value)
	return value
}

// nameOf returns the last name in x or in pkg.x, and "" for other expressions.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
