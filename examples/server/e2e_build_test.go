package main

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

var (
	variables = []string{"main.spoilt", "main.format"}

	// builds also has the key that every server trusts, unless its test says otherwise.
	builds      = &servertest.Builds{Product: "kvd", Package: ".", Variables: variables}
	withoutCgo  = &servertest.Builds{Product: "kvd", Package: ".", Variables: variables, Env: []string{"CGO_ENABLED=0"}}
	kvctlBuilds = &servertest.Builds{Product: "kvctl", Package: "./kvctl"}

	// archives caches the archives without edits. It maps an archiveID to a func() ([]byte, error).
	archives sync.Map
)

func TestMain(m *testing.M) { servertest.Main(m, 6, builds, withoutCgo, kvctlBuilds) }

// A build holds the values that are linked into a kvd.
type build struct {
	version string
	fault   faults.Kind
	format  string // data format; 1 if ""
}

// built returns a directory with fault-free builds of kvd and kvctl.
func built(t testing.TB, version string) string {
	t.Helper()
	return builtAs(t, build{version: version})
}

// builtAs returns a directory with kvd and kvctl.
func builtAs(t testing.TB, b build) string {
	t.Helper()
	source := builds
	if b.fault == faults.NoCapabilities {
		source = withoutCgo
	}
	kvd := source.Binary(t, b.version, "main.spoilt="+string(b.fault), "main.format="+cmp.Or(b.format, "1"))
	dir := filepath.Dir(kvd)

	err := os.Link(kvctlBuilds.Binary(t, b.version), filepath.Join(dir, "kvctl"))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	return dir
}

// newKey makes a key that may sign releases.
func newKey(t testing.TB) archive.PrivateKey {
	t.Helper()
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// packed returns an archive of a version. It contains both binaries, unless edit changes that. A zero key leaves it
// unsigned. Tests share the bytes, and must not change them.
func packed(t testing.TB, version string, counter uint64, key archive.PrivateKey, edit func(*archive.PackConfig)) []byte {
	t.Helper()
	return packedAs(t, build{version: version}, counter, key, edit)
}

// An archiveID is the cache key of an archive without edits.
type archiveID struct {
	build
	counter uint64
	key     string // public; "" if it is unsigned
}

// packedAs is like packed, but for any build. Archives without edits are cached.
func packedAs(t testing.TB, b build, counter uint64, key archive.PrivateKey, edit func(*archive.PackConfig)) []byte {
	t.Helper()
	dir := builtAs(t, b)
	c := archive.PackConfig{
		Manifest: archive.Manifest{Product: "kvd", Version: b.version, Counter: counter},
		Format:   archive.Zip, Stored: true,
	}
	for _, name := range []string{"kvd", "kvctl"} {
		c.Files = append(c.Files, archive.PackFile{Name: inArchive(name), Path: filepath.Join(dir, name)})
	}
	get := sync.OnceValues(func() ([]byte, error) { return pack(c, key) })
	if edit != nil {
		edit(&c)
	} else {
		id := archiveID{build: b, counter: counter}
		if !key.IsZero() {
			id.key = key.Public().Text()
		}
		cached, _ := archives.LoadOrStore(id, get)
		get = cached.(func() ([]byte, error))
	}
	data, err := get()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// pack makes an archive, and signs it unless the key is zero.
func pack(c archive.PackConfig, key archive.PrivateKey) ([]byte, error) {
	if key.IsZero() {
		return servertest.Pack(c)
	}
	return servertest.Pack(c, key)
}

// mock returns a small archive whose binaries pass the platform check of an upload, but cannot be started.
func mock(t testing.TB, version string, counter uint64, key archive.PrivateKey, edit func(*archive.PackConfig)) []byte {
	t.Helper()
	p := archive.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}
	c := archive.PackConfig{Manifest: archive.Manifest{Product: "kvd", Version: version, Counter: counter}, Stored: true}
	for _, name := range []string{"kvd", "kvctl"} {
		c.Files = append(c.Files, inMemory(inArchive(name), archivetest.Program(p, name+" "+version)))
	}
	c.Files = append(c.Files, inMemory("assets/filler", bytes.Repeat([]byte("filler "), 30_000)))
	if edit != nil {
		edit(&c)
	}
	data, err := pack(c, key)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func inMemory(name string, b []byte) archive.PackFile {
	return archive.PackFile{Name: name, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }}
}

// inArchive returns the path in an archive of a binary for this platform.
func inArchive(name string) string {
	return "bin/" + runtime.GOOS + "/" + runtime.GOARCH + "/" + name
}
