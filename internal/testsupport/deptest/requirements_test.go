package deptest

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/modfile"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
)

// Each requirement in go.mod raises that module in every application that uses the library,
// whatever it imports. So there is none for the sake of tests or examples alone.
func TestRequirementsAreNeeded(t *testing.T) {
	for _, module := range unneeded(t, os.DirFS("../../..")) {
		t.Errorf("go.mod requires %s, which no package needs that an application can import: "+
			"use it from a program in %s", module, toolsModule)
	}
}

// unneeded returns the direct requirements of a module that none of its public packages links.
func unneeded(t *testing.T, fsys fs.FS) (modules []string) {
	t.Helper()
	files, err := Load(fsys)
	text, err2 := fs.ReadFile(fsys, "go.mod")
	mod, err3 := modfile.Parse("go.mod", text, nil)
	if err := errors.Join(err, err2, err3); err != nil {
		t.Fatal(err)
	}
	needed, seen := map[string]bool{}, map[string]bool{}
	for _, f := range files {
		if seen[f.Package] || isExample(f.Package) || slices.Contains(strings.Split(f.Package, "/"), "internal") {
			continue
		}
		seen[f.Package] = true
		_, others := Reach(files, f.Package)
		for _, imported := range others {
			needed[providedBy(mod, imported)] = true
		}
	}
	for _, r := range mod.Require {
		if !r.Indirect && !needed[r.Mod.Path] {
			modules = append(modules, r.Mod.Path)
		}
	}
	return modules
}

// providedBy returns the required module that has a package. One may be nested in another.
func providedBy(mod *modfile.File, pkg string) (module string) {
	for _, r := range mod.Require {
		if within(pkg, r.Mod.Path) && len(r.Mod.Path) > len(module) {
			module = r.Mod.Path
		}
	}
	return module
}

func TestUnneeded(t *testing.T) {
	imports := func(pkg string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte(`package x; import "` + pkg + `"`)}
	}
	got := unneeded(t, fstest.MapFS{
		"go.mod": {Data: []byte(`require (
			example.com/public v1.0.0
			example.com/behind v1.0.0
			example.com/suite v1.0.0
			example.com/outer v1.0.0
			example.com/outer/inner v1.0.0
			example.com/test v1.0.0
			example.com/helper v1.0.0
			example.com/example v1.0.0
			example.com/indirect v1.0.0 // indirect
		)`)},
		"upgrade/a.go":                imports("example.com/public/below"),
		"upgrade/b.go":                imports(Module + "/upgrade/internal/part"),
		"upgrade/c.go":                imports("example.com/outer/inner"),
		"upgrade/internal/part/x.go":  imports("example.com/behind"),
		"upgrade/upgradetest/x.go":    imports("example.com/suite"),
		"upgrade/a_test.go":           imports("example.com/test"),
		"upgrade/b_test.go":           imports(Module + "/upgrade/internal/xtest"),
		"upgrade/internal/xtest/x.go": imports("example.com/helper"),
		"examples/server/x.go":        imports("example.com/example"),
	})
	want := []string{"example.com/outer", "example.com/test", "example.com/helper", "example.com/example"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// The rules hold in nested modules too, which Load leaves out of the library.
func TestToolsModule(t *testing.T) {
	tooltest.Need(t)
	checkNested(t, toolsModule)
}

func TestFleetModule(t *testing.T) {
	_, err := os.Stat("../../../" + fleetModule)
	hosttest.Needs(t, err == nil, "a checkout: the module cache has no nested modules")
	checkNested(t, fleetModule)
}

func TestEtcdModule(t *testing.T) {
	_, err := os.Stat("../../../" + etcdModule)
	hosttest.Needs(t, err == nil, "a checkout: the module cache has no nested modules")
	checkNested(t, etcdModule)
}

func checkNested(t *testing.T, dir string) {
	t.Helper()
	files, err := Load(os.DirFS("../../../" + dir))
	if err != nil || len(files) == 0 {
		t.Fatalf("read %d files: %v", len(files), err)
	}
	for i := range files {
		files[i].Package = path.Join(dir, files[i].Package)
	}
	for _, line := range Check(files) {
		t.Error(line)
	}
}
