package prooftest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each reason always has the same kind, which determines the exit status and the HTTP status. Each refusal has a
// remedy.
func TestEachReasonHasOneKind(t *testing.T) {
	kinds := map[string]string{}
	set := token.NewFileSet()
	name := func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.BasicLit:
			return strings.Trim(e.Value, `"`)
		case *ast.Ident:
			return e.Name
		case *ast.SelectorExpr:
			return e.Sel.Name
		}
		return ""
	}
	// These files add the remedy later, or must respond with only "Not Found", as the reference product does.
	later := []string{"client_transport_error.go", "cmd_check.go", "refusal.go", "read_routes.go"}
	look := func(n ast.Node) bool {
		c, ok := n.(*ast.CompositeLit)
		if !ok || c.Type == nil || name(c.Type) != "Refusal" {
			return true
		}
		kind, reason, message, remedy := "", "", false, false
		for _, e := range c.Elts {
			if kv, ok := e.(*ast.KeyValueExpr); ok {
				switch name(kv.Key) {
				case "Kind":
					kind = name(kv.Value)
				case "Reason":
					reason = strings.TrimPrefix(name(kv.Value), "Reason")
				case "Message":
					message = true
				case "Remedy":
					remedy = true
				}
			}
		}
		if where := path.Base(set.Position(c.Pos()).Filename); message && !remedy && !slices.Contains(later, where) {
			t.Errorf("%s: it does not say what to do", set.Position(c.Pos()))
		}
		if kind == "" || reason == "" || !ast.IsExported(reason) || !ast.IsExported(kind) && !strings.HasPrefix(kind, "kind") {
			return true // forwarded from the party that was asked
		}
		if other := kinds[reason]; other != "" && other != kind {
			t.Errorf("%s: %s is %s here, and %s elsewhere", set.Position(c.Pos()), reason, kind, other)
		}
		kinds[reason] = kind
		return true
	}
	err := filepath.WalkDir("../../../upgrade", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(f, look)
		}
		return err
	})
	if err != nil || len(kinds) < 40 {
		t.Errorf("found %d reasons: %v", len(kinds), err)
	}
}
