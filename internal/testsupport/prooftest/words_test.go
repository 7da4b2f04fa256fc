package prooftest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// Every refusal and recorded wait of the engine has a named reason, a message and a next step. One of them may be set
// later in the same function.
func TestRefusalsAndWaitsSayWhatToDo(t *testing.T) {
	need := map[string][]string{"Refusal": {"Kind", "Reason", "Message", "Remedy"}, "Waiting": {"Reason", "Message", "Do"}}
	made := map[string]int{}
	set := token.NewFileSet()
	look := func(fn *ast.FuncDecl) {
		later := map[string]bool{}
		ast.Inspect(fn, func(n ast.Node) bool {
			if a, ok := n.(*ast.AssignStmt); ok {
				for _, to := range a.Lhs {
					if field, ok := to.(*ast.SelectorExpr); ok {
						later[field.Sel.Name] = true
					}
				}
			}
			return true
		})
		ast.Inspect(fn, func(n ast.Node) bool {
			c, ok := n.(*ast.CompositeLit)
			if !ok || len(c.Elts) == 0 {
				return true
			}
			name := ""
			switch of := c.Type.(type) {
			case *ast.Ident:
				name = of.Name
			case *ast.SelectorExpr:
				name = of.Sel.Name
			}
			there := map[string]bool{}
			for _, e := range c.Elts {
				if kv, ok := e.(*ast.KeyValueExpr); ok {
					if key, ok := kv.Key.(*ast.Ident); ok {
						there[key.Name] = true
					}
				}
			}
			for _, field := range need[name] {
				made[name]++
				if !there[field] && !later[field] {
					t.Errorf("%s: a %s without %s", set.Position(c.Pos()), name, field)
				}
			}
			return true
		})
	}
	err := filepath.WalkDir("../../../upgrade", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "httpapi" || d.Name() == "upgradecmd"):
			// These only refuse malformed requests and command lines.
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok {
				look(fn)
			}
		}
		return nil
	})
	if err != nil || made["Refusal"] == 0 || made["Waiting"] == 0 {
		t.Errorf("found %v: %v", made, err)
	}
}
