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

// A pointer receiver lets a method change the view of its caller, which would make decisions depend on earlier calls.
func TestMethodsDoNotAssignToTheirView(t *testing.T) {
	files := token.NewFileSet()
	methods := viewPointerMethods(t, files)
	if len(methods) == 0 {
		t.Fatal("found no methods of *View")
	}

	for _, method := range methods {
		receiver := method.Recv.List[0].Names[0].Name
		for _, target := range assignmentTargets(method.Body) {
			text := types.ExprString(target)
			throughReceiver := text == "*"+receiver || strings.HasPrefix(text, receiver+".")
			if throughReceiver || strings.HasPrefix(text, "v.") { // the rules call their view v too
				t.Errorf("%s: %s assigns to %s; give it a value receiver",
					files.Position(target.Pos()), method.Name, text)
			}
		}
	}
}

// viewPointerMethods parses the package without its tests, and returns the methods whose receiver points to a View.
func viewPointerMethods(t *testing.T, files *token.FileSet) (methods []*ast.FuncDecl) {
	names, _ := filepath.Glob("*.go")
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
			if !ok || f.Recv == nil || len(f.Recv.List[0].Names) == 0 {
				continue
			}
			switch types.ExprString(f.Recv.List[0].Type) {
			case "*View", "*fleetRules", "*quorumRules":
				methods = append(methods, f)
			}
		}
	}
	return methods
}

// assignmentTargets returns the expressions that body assigns to, increments or decrements.
func assignmentTargets(body *ast.BlockStmt) (targets []ast.Expr) {
	for node := range ast.Preorder(body) {
		switch node := node.(type) {
		case *ast.AssignStmt:
			targets = append(targets, node.Lhs...)
		case *ast.IncDecStmt:
			targets = append(targets, node.X)
		}
	}
	return targets
}
