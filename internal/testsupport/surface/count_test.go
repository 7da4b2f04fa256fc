package surface

import (
	"go/types"
	"strings"
	"testing"
)

// logCounts logs the number of exported names in each package, and their sum.
func logCounts(t *testing.T, packages []*types.Package) {
	t.Helper()
	total := 0
	for _, p := range packages {
		names := countNames(p)
		t.Logf("%5d %s", names, strings.TrimPrefix(p.Path(), module+"/"))
		total += names
	}
	t.Logf("%5d exported names", total)
}

// countNames counts the exported top-level names of p, and the exported fields and methods that their types declare.
func countNames(p *types.Package) int {
	names := 0
	for _, name := range p.Scope().Names() {
		o := p.Scope().Lookup(name)
		if !o.Exported() {
			continue
		}
		names++

		if typeName, ok := o.(*types.TypeName); ok && !typeName.IsAlias() {
			names += countMembers(typeName.Type().(*types.Named))
		}
	}
	return names
}

// countMembers counts the exported fields and methods that t declares.
func countMembers(t *types.Named) int {
	members := 0
	count := func(o types.Object) {
		if o.Exported() {
			members++
		}
	}

	for method := range t.Methods() {
		count(method)
	}
	switch underlying := t.Underlying().(type) {
	case *types.Struct:
		for field := range underlying.Fields() {
			count(field)
		}
	case *types.Interface:
		for method := range underlying.ExplicitMethods() {
			count(method)
		}
	}
	return members
}
