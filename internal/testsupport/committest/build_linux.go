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

// Build builds the package pkg, such as "examples/server", as of the commit with the given full hash, and returns the
// path of the binary. values are assignments for the linker's -X flag, such as "main.version=1.0.0".
//
// The binary is stored under dir, which the caller must remove, for example in TestMain. Each binary is built only once
// per dir, even for concurrent callers. They share the file, so install a copy of it.
//
// The source comes from the Git history of the checkout. If the commit is missing, as in a shallow clone or the module
// cache, the test is skipped, or fails if LEADERLAST_NOSKIP is set.
func Build(t testing.TB, dir, commit, pkg string, values ...string) string {
	t.Helper()
	requireCommit(t, commit)
	binary, err := build(filepath.Join(dir, commit), commit, pkg, nil, values)
	if err != nil {
		t.Fatalf("build %s of commit %s: %v", pkg, commit, err)
	}
	return binary
}

// BuildWith is like [Build], but compiles the current source file main against the library as of commit.
func BuildWith(t testing.TB, dir, commit, main string) string {
	t.Helper()
	requireCommit(t, commit)
	pkg := "upgrade/internal/with/" + strings.TrimSuffix(filepath.Base(main), ".go") // it may import the engine
	copyMain := func(to string) error {
		text, err := os.ReadFile(main)
		if err != nil {
			return err
		}
		return errors.Join(os.MkdirAll(to, 0o755), os.WriteFile(filepath.Join(to, "main.go"), text, 0o644))
	}
	binary, err := build(filepath.Join(dir, commit), commit, pkg, copyMain, nil)
	if err != nil {
		t.Fatalf("build %s with commit %s: %v", main, commit, err)
	}
	return binary
}

// BuildCurrent is like [Build], but takes pkg and the packages below it from the current source.
func BuildCurrent(t testing.TB, dir, commit, pkg string, values ...string) string {
	t.Helper()
	requireCommit(t, commit)
	copyPackage := func(to string) error {
		top, err := checkout()
		if err != nil {
			return err
		}
		return errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(filepath.Join(top, pkg))))
	}
	binary, err := build(filepath.Join(dir, commit), commit, pkg, copyPackage, values)
	if err != nil {
		t.Fatalf("build %s with commit %s: %v", pkg, commit, err)
	}
	return binary
}

// requireCommit skips the test if the Git history lacks commit, or fails it if LEADERLAST_NOSKIP is set.
func requireCommit(t testing.TB, commit string) {
	t.Helper()
	if err := run(exec.Command("git", "cat-file", "-e", commit+"^{commit}")); err != nil {
		why := "needs commit " + commit + " from the history of the project: " + err.Error()
		if os.Getenv("LEADERLAST_NOSKIP") != "" {
			t.Fatal(why)
		}
		t.Skip(why)
	}
}

// build exports commit and builds pkg into dir, reusing earlier results. If provide is not nil, it first writes the
// source of pkg to the given directory.
//
// The export stays in the user's cache directory. Its path is part of the keys of Go's build cache, so a fixed path
// lets all tests share one compilation. With -trimpath, the standard library and the dependencies would be compiled a
// second time.
func build(dir, commit, pkg string, provide func(to string) error, values []string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	exports := filepath.Join(cache, "leaderlast-released")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.MkdirAll(exports, 0o755)); err != nil {
		return "", err
	}
	// All commits share the lock. With an empty build cache, concurrent builds would each compile every dependency.
	lock, err := os.Create(filepath.Join(exports, "lock"))
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", os.NewSyscallError("flock", err)
	}
	source := filepath.Join(exports, commit)
	if err := createOnce(source, func(to string) error { return export(commit, to) }); err != nil {
		return "", err
	}
	if provide != nil {
		if err := provide(filepath.Join(source, pkg)); err != nil {
			return "", err
		}
	}
	binary := filepath.Join(dir, url.PathEscape(strings.Join(append([]string{pkg}, values...), " ")), path.Base(pkg))
	return binary, createOnce(binary, func(to string) error {
		flags := "-s -w"
		for _, v := range values {
			flags += " -X " + v
		}
		cmd := exec.Command("go", "build", "-mod=readonly", "-buildvcs=false",
			"-ldflags", flags, "-o", to, module+"/"+pkg)
		cmd.Dir = filepath.Join(source, pkg)      // the package may be in a nested module
		cmd.Env = append(os.Environ(), "GOWORK=") // use the exported source's go.work, if any
		return run(cmd)
	})
}

// createOnce creates path unless it exists. It calls make with a temporary path and renames the result, so path is
// never incomplete.
func createOnce(path string, make func(to string) error) error {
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
	top, err := checkout() // git archive covers only its working directory
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	all := dir + ".tar"
	defer os.Remove(all)
	cmd := exec.Command("git", "archive", "--format=tar", "--output", all, commit)
	cmd.Dir = top
	if err := run(cmd); err != nil {
		return err
	}
	return run(exec.Command("tar", "-xf", all, "-C", dir))
}

// checkout returns the root of the working tree.
func checkout() (string, error) {
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse --show-toplevel: %w", err)
	}
	return strings.TrimSpace(string(top)), nil
}

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%q: %w\n%s", cmd.Args, err, out)
	}
	return nil
}
