package decide

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

func pointerTo(v View) *View { return &v }

// A pointer receiver lets a method change the view of its caller, which would make decisions depend on earlier calls.
func TestMethodsDoNotAssignToTheirView(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	files := token.NewFileSet()
	methods := 0
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Recv == nil || types.ExprString(f.Recv.List[0].Type) != "*View" {
				continue
			}
			methods++
			receiver := f.Recv.List[0].Names[0].Name
			for node := range ast.Preorder(f.Body) {
				var targets []ast.Expr
				switch node := node.(type) {
				case *ast.AssignStmt:
					targets = node.Lhs
				case *ast.IncDecStmt:
					targets = []ast.Expr{node.X}
				}
				for _, target := range targets {
					if text := types.ExprString(target); text == "*"+receiver || strings.HasPrefix(text, receiver+".") {
						t.Errorf("%s: %s assigns to %s; give it a value receiver", files.Position(node.Pos()), f.Name, text)
					}
				}
			}
		}
	}
	if methods == 0 {
		t.Error("found no methods")
	}
}
