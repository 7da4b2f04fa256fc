package committest

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const module = "github.com/leaderlast/leaderlast"

// Build returns the path of the program that the package pkg, such as
// "examples/server", was at a commit, which is given in full. The values are set
// when it is linked: "main.version=1.0.0".
//
// All that is built lies below dir, which belongs to the caller: a directory that
// TestMain removes, say. Each program is built once there, whoever asks for it and
// however many at a time, and is the same file for all: install a copy of it.
//
// The source comes from the history of the checkout that the test runs in. Where
// that does not have the commit, as in a shallow clone or the module cache, the test
// is skipped; with LEADERLAST_NOSKIP in the environment it fails.
func Build(t testing.TB, dir, commit, pkg string, values ...string) string {
	t.Helper()
	needs(t, commit)
	program, err := build(filepath.Join(dir, commit), commit, pkg, "", values)
	if err != nil {
		t.Fatalf("build %s of commit %s: %v", pkg, commit, err)
	}
	return program
}

// BuildWith is Build of a program of today, the source file main, with the packages of a
// commit.
func BuildWith(t testing.TB, dir, commit, main string) string {
	t.Helper()
	needs(t, commit)
	program, err := build(filepath.Join(dir, commit), commit, "internal/with/"+strings.TrimSuffix(filepath.Base(main), ".go"), main, nil)
	if err != nil {
		t.Fatalf("build %s with commit %s: %v", main, commit, err)
	}
	return program
}

func needs(t testing.TB, commit string) {
	t.Helper()
	if err := run(exec.Command("git", "cat-file", "-e", commit+"^{commit}")); err != nil {
		why := "needs commit " + commit + " from the history of the project: " + err.Error()
		if os.Getenv("LEADERLAST_NOSKIP") != "" {
			t.Fatal(why)
		}
		t.Skip(why)
	}
}

func build(dir, commit, pkg, main string, values []string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	// All commits share the lock. With an empty build cache, concurrent builds would each compile every dependency.
	lock, err := os.Create(filepath.Join(filepath.Dir(dir), "committest.lock"))
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", os.NewSyscallError("flock", err)
	}
	source := filepath.Join(dir, "source")
	if err := once(source, func(to string) error { return export(commit, to) }); err != nil {
		return "", err
	}
	if main != "" {
		text, err := os.ReadFile(main)
		if err == nil {
			err = os.MkdirAll(filepath.Join(source, pkg), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(source, pkg, "main.go"), text, 0o644)
		}
		if err != nil {
			return "", err
		}
	}
	program := filepath.Join(dir, url.PathEscape(strings.Join(append([]string{pkg}, values...), " ")), path.Base(pkg))
	return program, once(program, func(to string) error {
		flags := "-s -w"
		for _, v := range values {
			flags += " -X " + v
		}
		cmd := exec.Command("go", "build", "-mod=readonly", "-trimpath", "-buildvcs=false",
			"-ldflags", flags, "-o", to, module+"/"+pkg)
		cmd.Dir = filepath.Join(source, pkg)      // the package may be in a nested module
		cmd.Env = append(os.Environ(), "GOWORK=") // the source's own, if it has one
		return run(cmd)
	})
}

// once has path made by a function, unless it is there. What lies there is whole.
func once(path string, make func(to string) error) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	part := path + ".part"
	if err := os.RemoveAll(part); err != nil {
		return err
	}
	if err := make(part); err != nil {
		return err
	}
	return os.Rename(part, path)
}

// export writes the files of a commit into the new directory dir.
func export(commit, dir string) error {
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output() // of all files, not of those below here
	if err != nil {
		return fmt.Errorf("git rev-parse --show-toplevel: %w", err)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	all := dir + ".tar"
	defer os.Remove(all)
	cmd := exec.Command("git", "archive", "--format=tar", "--output", all, commit)
	cmd.Dir = strings.TrimSpace(string(top))
	if err := run(cmd); err != nil {
		return err
	}
	return run(exec.Command("tar", "-xf", all, "-C", dir))
}

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", cmd.Args, err, out)
	}
	return nil
}
