package precheck

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// ValidateSkip knows every check: otherChecks matches the IDs in package api, and no code creates a Check with an
// undeclared ID.
func TestEveryCheckIsKnown(t *testing.T) {
	set := token.NewFileSet()
	parse := func(path string) *ast.File {
		f, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	text := func(e ast.Expr) string {
		lit, ok := e.(*ast.BasicLit)
		if !ok || lit.Kind != token.STRING {
			return ""
		}
		s, _ := strconv.Unquote(lit.Value)
		return s
	}
	var declared, listed []string
	ast.Inspect(parse("../../../api/check.go"), func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && strings.HasPrefix(v.Names[0].Name, "Check") && len(v.Values) == 1 {
			declared = append(declared, text(v.Values[0]))
		}
		return true
	})
	for _, k := range otherChecks {
		listed = append(listed, k.id)
	}
	// These checks of a machine are declared in api for the commands.
	listed = append(listed, api.CheckNextStart, api.CheckDataHook, api.CheckLibrary)
	slices.Sort(declared)
	slices.Sort(listed)
	if len(declared) == 0 || !slices.Equal(declared, listed) {
		t.Errorf("api declares %q, and known here are %q", declared, listed)
	}
	err := filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		ast.Inspect(parse(path), func(n ast.Node) bool {
			made, ok := n.(*ast.CompositeLit)
			if !ok {
				return true
			}
			name, _ := made.Type.(*ast.Ident)
			if of, ok := made.Type.(*ast.SelectorExpr); ok {
				name = of.Sel
			}
			if name == nil || name.Name != "Check" {
				return true
			}
			for _, e := range made.Elts {
				kv, ok := e.(*ast.KeyValueExpr)
				if key, named := kv.Key.(*ast.Ident); ok && named && key.Name == "ID" && text(kv.Value) != "" {
					t.Errorf("%s: %s is declared nowhere: do so in package api", set.Position(kv.Pos()), text(kv.Value))
				}
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// ValidateSkip recognizes every ID. A failed warning can be skipped, and is then reported as skipped.
func TestSkipWarnings(t *testing.T) {
	for _, k := range allChecks() {
		err := ValidateSkip([]string{k.id})
		if unknown := err != nil && strings.Contains(err.Error(), "there is no check"); unknown || (err == nil) != k.skippable {
			t.Errorf("%s: %v", k.id, err)
		}
	}
	checks := []api.Check{
		{ID: api.CheckOlder, Severity: api.Warning, Skippable: true, Result: api.Fail},
		{ID: api.CheckHandOver, Severity: api.Warning, Skippable: true, Result: api.Pass},
		{ID: api.CheckIdle, Severity: api.Blocker, Result: api.Fail},
	}
	Skip(checks, []string{api.CheckOlder, api.CheckHandOver, api.CheckIdle})
	if checks[0].Result != api.Skipped || checks[1].Result != api.Pass || checks[2].Result != api.Fail {
		t.Errorf("%+v", checks)
	}
}
