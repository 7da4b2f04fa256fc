package reasons

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Code uses the constants, and each constant is used.
func TestNoLiterals(t *testing.T) {
	tiertest.Slow(t)
	set := token.NewFileSet()
	packages := source(t, set)
	known := sentences(t, packages[self])
	delete(packages, self)
	takers := reasonParameters(slices.Concat(slices.Collect(maps.Values(packages))...))
	unused := maps.Clone(known)
	for _, files := range packages {
		for _, lit := range spelt(files, known, takers) {
			at := set.Position(lit.Pos())
			t.Errorf("%s: the reason %q is a literal: use a constant of %s", at, literal(lit), self)
		}
		inspect(files, func(n ast.Node) {
			if use, ok := n.(*ast.SelectorExpr); ok && nameOf(use.X) == "reasons" {
				delete(unused, use.Sel.Name)
			}
		})
	}
	for name := range unused {
		t.Errorf("no code uses the reason %s", name)
	}
}

func TestSpelt(t *testing.T) {
	for code, want := range map[string]int{
		`var _ = "Known"`:                                            1,
		`var _ = Refusal{Reason: "New"}`:                             1,
		`var _ = Refusal{Reason: cmp.Or(said.Reason, "New")}`:        1,
		`const word = "New"; var _ = Refusal{Reason: word}`:          1,
		`const reasonNew = "New"`:                                    1,
		`func f() { no.Reason, no.Message = "New", "text" }`:         1,
		`func f() { reason := "New" }`:                               1,
		`var _ = no.Reason == "New"`:                                 1,
		`var _ = "New" != deref(run.Reason)`:                         1,
		`var _ = slices.Contains([]string{"New"}, no.Reason)`:        1,
		`func f() { switch no.Reason { case "New", "Newer": } }`:     2,
		`func fail(id, reason string) { v.fail("m1", "New") }`:       1,
		`func f() (text, reason string) { return "text", "New" }`:    1,
		`var _ = []clause{{"Known", "what holds", test}}`:            0,
		`const K Kind = "Known"`:                                     0,
		`var _ = Refusal{Reason: reasons.Known, Message: "Unknown"}`: 0,
		`var _ = no.Reason == ""`:                                    0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "x.go", "package x; "+code, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files := []*ast.File{f}
		if got := spelt(files, map[string]string{"Known": ""}, reasonParameters(files)); len(got) != want {
			t.Errorf("%s: found %d literals, want %d", code, len(got), want)
		}
	}
}

// spelt returns the literals in the files of one package that spell a known reason, and the CamelCase words that are
// used as one. It recognizes the variables and fields that hold a reason by the name reason or Reason. takers is from
// reasonParameters.
func spelt(files []*ast.File, known map[string]string, takers map[string]int) []ast.Node {
	constants, homonyms := map[string]ast.Expr{}, map[ast.Node]bool{}
	inspect(files, func(n ast.Node) {
		if row, ok := n.(*ast.CompositeLit); ok && row.Type == nil && len(row.Elts) > 2 && literal(row.Elts[1]) != "" {
			homonyms[row.Elts[0]] = true // the name of a clause in the table of a conformance suite
		}
		if group, ok := n.(*ast.GenDecl); ok && group.Tok == token.CONST {
			for _, s := range group.Specs {
				spec := s.(*ast.ValueSpec)
				for i, value := range spec.Values {
					constants[spec.Names[i].Name] = value
					homonyms[value] = nameOf(spec.Type) == "Kind" // some kinds of refusal are spelt like a reason
				}
			}
		}
	})
	word := regexp.MustCompile(`^[A-Z]\w+$`)
	var found []ast.Node
	add := func(n ast.Node) {
		if word.MatchString(literal(n)) && !homonyms[n] && !slices.Contains(found, n) {
			found = append(found, n)
		}
	}
	inspect(files, func(n ast.Node) {
		if _, ok := known[literal(n)]; ok {
			add(n)
		}
		for _, e := range usedAsReason(n, takers) {
			if name, ok := e.(*ast.Ident); ok && constants[name.Name] != nil {
				e = constants[name.Name]
			}
			for part := range ast.Preorder(e) {
				add(part)
			}
		}
	})
	return found
}

// usedAsReason returns the expressions that n assigns to a reason, compares with one, or passes or returns as one.
func usedAsReason(n ast.Node, takers map[string]int) (used []ast.Expr) {
	use := func(holder ast.Expr, values ...ast.Expr) {
		if holdsReason(holder) {
			used = append(used, values...)
		}
	}
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		use(n.Key, n.Value)
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			use(n.Lhs[i], value)
		}
	case *ast.ValueSpec:
		for i, value := range n.Values {
			if name := n.Names[i].Name; strings.HasPrefix(strings.ToLower(name), "reason") {
				used = append(used, value)
			}
		}
	case *ast.BinaryExpr:
		if n.Op == token.EQL || n.Op == token.NEQ {
			use(n.X, n.Y)
			use(n.Y, n.X)
		}
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			use(n.Tag, clause.(*ast.CaseClause).List...)
		}
	case *ast.CallExpr:
		if i, ok := takers[nameOf(n.Fun)]; ok && i < len(n.Args) {
			used = append(used, n.Args[i])
		} else if nameOf(n.Fun) == "Contains" && len(n.Args) == 2 {
			use(n.Args[1], n.Args[0])
		}
	case *ast.FuncDecl:
		i := indexOfReason(n.Type.Results)
		for inner := range ast.Preorder(n) {
			if ret, ok := inner.(*ast.ReturnStmt); ok && i >= 0 && i < len(ret.Results) {
				used = append(used, ret.Results[i])
			}
		}
	}
	return used
}

// holdsReason reports whether e is a reason, perhaps behind a pointer or a call such as deref(run.Reason).
func holdsReason(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.StarExpr:
		return holdsReason(e.X)
	case *ast.CallExpr:
		return len(e.Args) == 1 && holdsReason(e.Args[0])
	}
	return strings.EqualFold(nameOf(e), "reason")
}

// reasonParameters returns the position of the parameter called reason, by the names of the functions that have one.
func reasonParameters(files []*ast.File) map[string]int {
	takers := map[string]int{}
	inspect(files, func(n ast.Node) {
		if fn, ok := n.(*ast.FuncDecl); ok {
			if i := indexOfReason(fn.Type.Params); i >= 0 {
				takers[fn.Name.Name] = i
			}
		}
	})
	return takers
}

func indexOfReason(list *ast.FieldList) int {
	if list == nil {
		return -1
	}
	var names []string
	for _, field := range list.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return slices.Index(names, "reason")
}
