package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// builds caches the binaries that the tests run.
var builds struct {
	mu   sync.Mutex
	dir  string
	made map[string]func() error

	key      archive.PrivateKey // trusted by every server, unless its test says otherwise
	archives map[archiveID]func() ([]byte, error)

	kvd, kvctl, plain func() (*linktest.Binary, error) // plain is kvd without cgo
}

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(6)
	dir, err := os.MkdirTemp("", "kvd-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	builds.key, err = archive.GenerateKey()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	builds.dir, builds.made, builds.archives = dir, map[string]func() error{}, map[archiveID]func() ([]byte, error){}
	link := func(pkg string, env []string, variables ...string) func() (*linktest.Binary, error) {
		return sync.OnceValues(func() (*linktest.Binary, error) { return linktest.Link(pkg, env, variables...) })
	}
	builds.kvd = link(".", nil, "main.version", "main.spoilt", "main.format")
	builds.plain = link(".", []string{"CGO_ENABLED=0"}, "main.version", "main.spoilt", "main.format")
	builds.kvctl = link("./kvctl", nil, "main.version")
	code := m.Run()
	os.RemoveAll(dir)
	os.Exit(code)
}

// freeAddress returns an unused address that a server can bind repeatedly. Its clients connect from other addresses.
func freeAddress(t testing.TB) string {
	t.Helper()
	l := proctest.Listen(t)
	defer freeport.Release(l)
	return l.Addr().String()
}

// A build holds the values that are linked into a kvd.
type build struct {
	version string
	fault   faults.Kind
	format  string // data format; 1 if ""
}

// name returns the build's directory name, which for a plain build is the version.
func (b build) name() string {
	return strings.TrimRight(fmt.Sprintf("%s,%s,%s", b.version, b.fault, b.format), ",")
}

// built returns a directory with fault-free builds of kvd and kvctl.
func built(t testing.TB, version string) string {
	t.Helper()
	return builtAs(t, build{version: version})
}

// builtAs returns a directory with kvd and kvctl.
func builtAs(t testing.TB, b build) string {
	t.Helper()
	dir := filepath.Join(builds.dir, b.name())
	builds.mu.Lock()
	once, ok := builds.made[b.name()]
	if !ok {
		once = sync.OnceValue(func() error { return b.make(dir) })
		builds.made[b.name()] = once
	}
	builds.mu.Unlock()
	if err := once(); err != nil {
		t.Fatal(err)
	}
	return dir
}

func (b build) make(dir string) error {
	kvd := builds.kvd
	if b.fault == faults.NoCapabilities {
		kvd = builds.plain
	}
	if b.format == "" {
		b.format = "1"
	}
	for name, binary := range map[string]func() (*linktest.Binary, error){"kvd": kvd, "kvctl": builds.kvctl} {
		p, err := binary()
		if err != nil {
			return err
		}
		values := map[string]string{"main.version": b.version, "main.spoilt": string(b.fault), "main.format": b.format}
		if err := p.Write(filepath.Join(dir, name), values); err != nil {
			return err
		}
	}
	return nil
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
	get := sync.OnceValues(func() ([]byte, error) { return pack(c, key, 32<<20) })
	if edit != nil {
		edit(&c)
	} else {
		id := archiveID{build: b, counter: counter}
		if !key.IsZero() {
			id.key = key.Public().Text()
		}
		builds.mu.Lock()
		if builds.archives[id] == nil {
			builds.archives[id] = get
		}
		get = builds.archives[id]
		builds.mu.Unlock()
	}
	data, err := get()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// pack makes an archive of about this size at most, and signs it unless the key is zero.
func pack(c archive.PackConfig, key archive.PrivateKey, size int) ([]byte, error) {
	plain := bytes.NewBuffer(make([]byte, 0, size))
	if _, err := archive.Pack(plain, c); err != nil || key.IsZero() {
		return plain.Bytes(), err
	}
	signed := bytes.NewBuffer(make([]byte, 0, plain.Len()+4096))
	err := archive.Sign(signed, bytes.NewReader(plain.Bytes()), int64(plain.Len()), key, "")
	return signed.Bytes(), err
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
	data, err := pack(c, key, 1<<18)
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
