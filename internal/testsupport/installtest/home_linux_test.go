package installtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/leaderlast/leaderlast"

// A home simulates a user's machine. It has directories outside the checkout, and an environment in which the go
// command resolves the project's public path to the checked-out commit. Dependencies come from this machine's module
// cache where possible. Outside dir, only the build cache is changed.
type home struct {
	t   testing.TB
	dir string
	env []string
}

func newHome(t testing.TB) *home {
	t.Helper()
	h := &home{t: t, dir: t.TempDir()}
	checkout, err := exec.Command("git", "rev-parse", "--show-toplevel").CombinedOutput()
	if err != nil {
		skip(t, "needs git, and a checkout: "+err.Error()+"\n"+string(checkout))
	}
	h.run(".", "git", "clone", "--quiet", "--bare", strings.TrimSpace(string(checkout)), "origin")
	h.run("origin", "git", "update-ref", "refs/heads/published", "HEAD")
	h.run("origin", "git", "symbolic-ref", "HEAD", "refs/heads/published") // the checkout may have a detached HEAD

	n, _ := strconv.Atoi(os.Getenv("GIT_CONFIG_COUNT")) // there may be settings already
	i := strconv.Itoa(n)
	cached := filepath.Join(h.run(".", "go", "env", "GOMODCACHE"), "cache", "download")
	h.env = append(os.Environ(),
		"GIT_CONFIG_COUNT="+strconv.Itoa(n+1), "GIT_CONFIG_VALUE_"+i+"=https://"+module,
		"GIT_CONFIG_KEY_"+i+"=url.file://"+filepath.Join(h.dir, "origin")+".insteadOf",
		"GOPROXY=file://"+cached+","+h.run(".", "go", "env", "GOPROXY"), "GOPRIVATE="+module,
		"GOMODCACHE="+filepath.Join(h.dir, "mod"), "GOBIN="+filepath.Join(h.dir, "bin"),
		"GOFLAGS=-modcacherw", "GOWORK=off",
	)
	return h
}

// in returns a copy of h for a subtest.
func (h *home) in(t testing.TB) *home { return &home{t, h.dir, h.env} }

// run runs a command in a directory below dir, and returns what it prints. It must
// succeed.
func (h *home) run(dir string, words ...string) string {
	h.t.Helper()
	out, err := h.command(dir, words...).Output()
	if err != nil {
		output := ""
		if exit, ok := err.(*exec.ExitError); ok {
			output = string(exit.Stderr)
		}
		h.t.Fatalf("%q: %v\n%s%s", words, err, out, output)
	}
	return strings.TrimSpace(string(out))
}

func (h *home) command(dir string, words ...string) *exec.Cmd {
	cmd := exec.CommandContext(h.t.Context(), words[0], words[1:]...)
	cmd.Env = h.env
	cmd.Dir = filepath.Join(h.dir, dir)
	return cmd
}

// write makes a file below dir.
func (h *home) write(name, text string) {
	h.t.Helper()
	name = filepath.Join(h.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		h.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		h.t.Fatal(err)
	}
}

func (h *home) read(name string) string {
	h.t.Helper()
	b, err := os.ReadFile(filepath.Join(h.dir, name))
	if err != nil {
		h.t.Fatal(err)
	}
	return string(b)
}

// skip skips the test, or fails it if skipping is forbidden.
func skip(t testing.TB, why string) {
	t.Helper()
	if os.Getenv("LEADERLAST_NOSKIP") != "" {
		t.Fatal(why)
	}
	t.Skip(why)
}
