package servertest

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// Main is the body of TestMain for a package whose tests start servers. These mostly wait, so parallel of them run at
// once, regardless of the number of cores. Afterwards, Main removes the files of the builds.
func Main(m *testing.M, parallel int, builds ...*Builds) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(parallel)
	m.Run()
	for _, b := range builds {
		b.Remove()
	}
}

// Builds makes the binaries and signed archives of one server. It links the server once, and creates each file on
// first use. The tests of a package share these files, and must not change them.
type Builds struct {
	Product   string   // also the file name of the binaries
	Package   string   // the main package, as an argument of go build
	Variables []string // the string variables that a version may set, besides main.version
	Env       []string // added to the environment of the go command
	Arch      string   // the architecture in the archives; this machine's if ""

	// AddedFiles are Go files that are compiled as part of Package, whatever their own package is.
	AddedFiles []string

	mu     sync.Mutex
	dir    string // "" until the first use
	key    archive.PrivateKey
	linked *linktest.Binary
}

// Dir returns the directory of the files. A test may add its own.
func (b *Builds) Dir(t testing.TB) string {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.dir != "" {
		return b.dir
	}

	key, err := archive.GenerateKey()
	must(t, err)
	dir, err := os.MkdirTemp("", b.Product+"-builds-")
	must(t, err)
	b.dir, b.key = dir, key
	return dir
}

// Remove removes all files.
func (b *Builds) Remove() { os.RemoveAll(b.dir) }

// Key returns the key that signs the archives.
func (b *Builds) Key(t testing.TB) archive.PrivateKey {
	t.Helper()
	b.Dir(t)
	return b.key
}

// KeyFile returns the path of a file with the public key.
func (b *Builds) KeyFile(t testing.TB) string {
	t.Helper()
	return b.File(t, "release.pub", []byte(b.Key(t).Public().Text()), 0o644)
}

// File returns the path of the file name below Dir. The first call creates it.
func (b *Builds) File(t testing.TB, name string, content []byte, mode os.FileMode) string {
	t.Helper()
	return b.create(t, name, func(path string) error {
		WriteFile(t, path, content, mode)
		return nil
	})
}

// Binary returns the path of a version's binary. values set Variables, as in "main.fault=exits". The others are "".
func (b *Builds) Binary(t testing.TB, version string, values ...string) string {
	t.Helper()
	name := filepath.Join(buildName(version, values), b.Product)
	return b.create(t, name, func(path string) error { return b.write(path, version, values) })
}

// Write writes such a binary to path, and keeps no copy. It is for tests that go through many versions.
func (b *Builds) Write(t testing.TB, path, version string, values ...string) {
	t.Helper()
	b.Dir(t)
	b.mu.Lock()
	defer b.mu.Unlock()
	must(t, b.write(path, version, values))
}

func (b *Builds) write(path, version string, values []string) error {
	variables := map[string]string{"main.version": version}
	for _, assignment := range values {
		name, value, _ := strings.Cut(assignment, "=")
		variables[name] = value
	}
	if err := b.link(); err != nil {
		return err
	}
	return b.linked.Write(path, variables)
}

// Archive returns the path of the signed archive of that binary. Version 1.N.0 has the counter N+1.
func (b *Builds) Archive(t testing.TB, version string, values ...string) string {
	t.Helper()
	return b.ArchiveOf(t, b.Binary(t, version, values...), version)
}

// ArchiveOf is like Archive, for any binary below Dir, such as one of a released commit.
func (b *Builds) ArchiveOf(t testing.TB, binary, version string) string {
	t.Helper()
	var minor uint64
	_, err := fmt.Sscanf(version, "1.%d.", &minor)
	must(t, err)
	dir, err := filepath.Rel(b.Dir(t), filepath.Dir(binary))
	must(t, err)

	release := Release{
		Manifest: archive.Manifest{Product: b.Product, Version: version, Counter: minor + 1},
		Binary:   binary,
		Arch:     b.Arch,
		Keys:     []archive.PrivateKey{b.key},
	}
	return b.create(t, filepath.Join(dir, version+".zip"), func(path string) error {
		packed, err := release.pack()
		if err != nil {
			return err
		}
		return os.WriteFile(path, packed, 0o644)
	})
}

func buildName(version string, values []string) string {
	return url.PathEscape(strings.Join(slices.Concat([]string{version}, values), "+"))
}

// create returns the path of the file name. If that does not exist, it first calls write, under the mutex.
func (b *Builds) create(t testing.TB, name string, write func(path string) error) string {
	t.Helper()
	path := filepath.Join(b.Dir(t), name)
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		must(t, write(path))
	}
	return path
}

// link links the server, unless that is done.
func (b *Builds) link() (err error) {
	if b.linked != nil {
		return nil
	}

	env := b.Env
	if len(b.AddedFiles) > 0 {
		overlay, err := b.writeOverlay()
		if err != nil {
			return fmt.Errorf("add files to %s: %w", b.Package, err)
		}
		env = slices.Concat(env, []string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " -overlay=" + overlay})
	}

	linked, err := linktest.Link(b.Package, env, slices.Concat([]string{"main.version"}, b.Variables)...)
	if err == nil {
		b.linked = linked
	}
	return err
}

// writeOverlay returns the path of a file that makes the go command see AddedFiles in the directory of Package.
func (b *Builds) writeOverlay() (string, error) {
	packageDir, err := exec.Command("go", "list", "-f", "{{.Dir}}", b.Package).Output()
	if err != nil {
		return "", err
	}

	packageClause := regexp.MustCompile(`(?m)^package \w+`)
	replace := map[string]string{}
	for _, file := range b.AddedFiles {
		source, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		name := strings.Replace(filepath.Base(file), "_test.go", ".go", 1)
		copied := filepath.Join(b.dir, name)
		if err := os.WriteFile(copied, packageClause.ReplaceAll(source, []byte("package main")), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(strings.TrimSpace(string(packageDir)), name)] = copied
	}

	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(b.dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// Install installs a version of b and the public key in Dir.
func (s *Server) Install(b *Builds, version string, values ...string) {
	s.Helper()
	s.CopyFile(b.Product, b.Binary(s, version, values...))
	s.CopyFile("release.pub", b.KeyFile(s))
}
