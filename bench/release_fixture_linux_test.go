package bench

import (
	"bytes"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

var padding = flag.String("padding", "",
	"a pattern for the files whose bytes enlarge a binary or make up data (default: the tools of Go)")

// A workplace is an installation of examples/hello in version 1.0.0, with a signing key and the binary of version
// 1.1.0. The installed binary also runs the commands.
type workplace struct {
	*servertest.Server
	release string // path of the binary of version 1.1.0
}

func newWorkplace(b *testing.B) *workplace {
	w := &workplace{Server: servertest.New(b)}
	w.Tool = w.Path("hello")
	w.release = filepath.Join(w.Root, "release")

	for version, path := range map[string]string{versions[0]: w.Tool, versions[1]: w.release} {
		flags := "-s -w -X main.version=" + version + " -X main.addr=" + w.Addr
		build := exec.CommandContext(b.Context(), "go", "build", "-buildvcs=false", "-ldflags", flags,
			"-o", path, "./examples/hello")
		build.Dir = ".."
		if out, err := build.CombinedOutput(); err != nil {
			b.Fatalf("%s: %v\n%s", build, err, out)
		}
	}

	w.run(b, "keygen", "--no-password", "--out", "release")
	return w
}

// serve starts the installed binary as a server, and waits until it takes commands.
func (w *workplace) serve() {
	w.Start(w.Command(w.Tool))
	w.Await("the server answers", func() bool { return w.Upgrade("status").Run() == nil })
}

// run runs "hello upgrade args...", which must succeed.
func (w *workplace) run(b *testing.B, args ...string) {
	b.Helper()
	cmd := w.Upgrade(args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// startOnly runs a command that only prints its help. Every floor of a command includes that.
func (w *workplace) startOnly(b *testing.B) { w.run(b, "history", "--help") }

// remove removes files and directories of the installation.
func (w *workplace) remove(b *testing.B, names ...string) {
	for _, name := range names {
		must(b, os.RemoveAll(w.Path(name)))
	}
}

// awaitEmptyStores waits until the archive stores that match pattern have been used, and are empty again.
func (w *workplace) awaitEmptyStores(pattern string) {
	w.Await("the release is deleted", func() bool {
		shards, _ := filepath.Glob(filepath.Join(pattern, "sha256", "*"))
		blobs, _ := filepath.Glob(filepath.Join(pattern, "sha256", "*", "*"))
		return len(shards) > 0 && len(blobs) == 0
	})
}

// writeRelease writes the binary of version 1.1.0 to the directory dir, as bin/<os>/<arch>/hello, and returns its path.
// If the binary is smaller than size, the bytes of other binaries are appended, which the kernel ignores.
func (w *workplace) writeRelease(b *testing.B, dir string, size int64) string {
	binary, err := os.ReadFile(w.release)
	must(b, err)

	path := w.Path(filepath.Join(dir, "bin", runtime.GOOS, runtime.GOARCH, "hello"))
	appended := io.LimitReader(realBytes(b), size-int64(len(binary)))
	must(b, writeFile(path, io.MultiReader(bytes.NewReader(binary), appended)))
	return path
}

// realBytes returns an endless repetition of the files that the flag -padding names.
func realBytes(b *testing.B) io.Reader {
	pattern := *padding
	if pattern == "" {
		tools, err := exec.CommandContext(b.Context(), "go", "env", "GOTOOLDIR").Output()
		must(b, err)
		pattern = filepath.Join(strings.TrimSpace(string(tools)), "*")
	}
	paths, err := filepath.Glob(pattern)
	must(b, err)

	var all []byte
	for _, path := range paths {
		content, err := os.ReadFile(path)
		must(b, err)
		all = append(all, content...)
	}
	if len(all) == 0 {
		b.Fatalf("%s matches no content", pattern)
	}
	return &repetition{content: all}
}

// A repetition reads its content again and again.
type repetition struct {
	content []byte
	at      int
}

func (r *repetition) Read(p []byte) (int, error) {
	n := copy(p, r.content[r.at:])
	r.at = (r.at + n) % len(r.content)
	return n, nil
}
