package surface

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
)

// A lister is a set of facts about the public API, one on each line.
type lister map[string]bool

// list returns the facts about the exported names of packages.
func list(packages []*types.Package) lister {
	l := lister{}
	for _, p := range packages {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				l.object(qualified(o), o)
			}
		}
	}
	return l
}

func (l lister) add(format string, args ...any) { l[fmt.Sprintf(format, args...)] = true }

func (l lister) object(name string, o types.Object) {
	switch o := o.(type) {
	case *types.Const:
		l.add("%s const %s = %s", name, l.text(o.Type()), o.Val().ExactString())
	case *types.TypeName:
		if t := l.text(o.Type()); t != name {
			l.add("%s type = %s", name, t)
			return
		}
		l.typ(name, o.Type())
	default: // a function may become a variable that holds one
		l.add("%s %s", name, l.text(o.Type()))
	}
}

func (l lister) typ(name string, t types.Type) {
	s, isStruct := t.Underlying().(*types.Struct)
	if !isStruct {
		l.add("%s type %s", name, l.text(t.Underlying()))
	} else {
		l.add("%s type struct", name)
		for i := range s.NumFields() {
			if f := s.Field(i); f.Exported() {
				l.add("%s.%s", name, l.field(s, i))
			}
		}
	}
	if types.IsInterface(t) {
		return
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m.Obj().Exported() {
			l.add("%s.%s method %s", name, m.Obj().Name(), l.text(m.Type()))
		}
	}
	for m := range types.NewMethodSet(t).Methods() {
		if m.Obj().Exported() {
			l.add("%s.%s method of values", name, m.Obj().Name())
		}
	}
}

func (l lister) field(s *types.Struct, i int) string {
	f := s.Field(i)
	text := f.Name() + " " + l.text(f.Type())
	if f.Embedded() {
		text += " embedded"
	}
	if tag := s.Tag(i); tag != "" {
		text += " `" + tag + "`"
	}
	return text
}

// text formats t canonically: without parameter names, and with aliases resolved.
func (l lister) text(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].String() // byte is uint8
	case *types.Named:
		name := qualified(t.Obj())
		if name == "encoding/json/jsontext.Value" { // since Go 1.27, RawMessage is an alias of this type
			name = "encoding/json.RawMessage"
		}
		if args := t.TypeArgs(); args != nil {
			name += "[" + join(args.Len(), ", ", func(i int) string { return l.text(args.At(i)) }) + "]"
		}
		return name
	case *types.Pointer:
		return "*" + l.text(t.Elem())
	case *types.Slice:
		return "[]" + l.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), l.text(t.Elem()))
	case *types.Map:
		return "map[" + l.text(t.Key()) + "]" + l.text(t.Elem())
	case *types.Chan:
		kinds := [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}
		return kinds[t.Dir()] + l.text(t.Elem())
	case *types.Signature:
		return "func" + l.signature(t)
	case *types.Struct:
		return "struct{" + join(t.NumFields(), "; ", func(i int) string { return l.field(t, i) }) + "}"
	case *types.Interface:
		methods := slices.Collect(t.Methods())
		return "interface{" + join(len(methods), "; ", func(i int) string {
			return methods[i].Name() + l.signature(methods[i].Signature())
		}) + "}"
	default:
		panic(fmt.Sprintf("how is %T written?", t)) // the module has no generic types yet
	}
}

func (l lister) signature(s *types.Signature) string {
	text := "(" + join(s.Params().Len(), ", ", func(i int) string {
		t := l.text(s.Params().At(i).Type())
		if s.Variadic() && i == s.Params().Len()-1 {
			t = "..." + strings.TrimPrefix(t, "[]")
		}
		return t
	}) + ")"
	results := join(s.Results().Len(), ", ", func(i int) string { return l.text(s.Results().At(i).Type()) })
	switch s.Results().Len() {
	case 0:
		return text
	case 1:
		return text + " " + results
	}
	return text + " (" + results + ")"
}

func join(n int, between string, text func(int) string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = text(i)
	}
	return strings.Join(all, between)
}

// qualified returns the name of o with its package path, omitting this module's prefix.
func qualified(o types.Object) string {
	if o.Pkg() == nil {
		return o.Name()
	}
	return strings.TrimPrefix(o.Pkg().Path(), module+"/") + "." + o.Name()
}
