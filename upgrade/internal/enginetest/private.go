package enginetest

import (
	"context"
	"fmt"
	"reflect"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// Private returns a pointer to the field of type T, even if unexported, in the struct that owner points to. Package
// upgrade exports nothing for tests, because it could never remove such a name.
func Private[T any](owner any) *T {
	v := reflect.ValueOf(owner).Elem()
	for i := range v.NumField() {
		if f := v.Field(i); f.Type() == reflect.TypeFor[T]() {
			return (*T)(f.Addr().UnsafePointer())
		}
	}
	panic(fmt.Sprintf("%T has no field of type %v", owner, reflect.TypeFor[T]()))
}

// GuardOf returns the guard behind s.
func GuardOf(s *upgrade.Started) *guard.Started { return *Private[*guard.Started](s) }

// WrapStarted wraps the guard g, which a test has booted, as upgrade.Boot would. It passes err through.
func WrapStarted(g *guard.Started, err error) (*upgrade.Started, error) {
	s := &upgrade.Started{
		Identity: upgrade.Identity(g.Identity), Program: upgrade.Program{Path: g.Program.Path, Info: g.Program.Info},
		BootID: g.BootID, At: g.At, UpgradedFrom: g.UpgradedFrom,
		PutBackFrom: g.PutBackFrom, PutBackWhy: g.PutBackWhy, Stuck: g.Stuck,
	}
	*Private[func(context.Context) (archive.Digest, error)](&s.Program) = g.Program.Sum
	*Private[*guard.Started](s) = g
	return s, err
}

// Inner converts p to the type that the internal packages use.
func Inner(p upgrade.Program) binfile.Program {
	return binfile.Program{Path: p.Path, Info: p.Info, Sum: p.Digest}
}

// BootAt is like upgrade.Boot, for the binary at path and a simulated process.
func BootAt(path string, id upgrade.Identity, process guard.Process) (*upgrade.Started, error) {
	return WrapStarted(guard.BootAt(path, guard.Identity(id), process))
}
