package show

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// The versions of a demo.
const (
	Old = "1.0.0"
	New = "1.1.0"
)

// BuildVersions builds the binary name from the package pkg, twice: version Old beside Binary, and version New at
// Released(name). newValues are further assignments for the new version, as in Build.
func (s *Scene) BuildVersions(ctx context.Context, name, pkg string, newValues ...string) error {
	if err := s.Build(ctx, filepath.Join(filepath.Dir(s.Binary), name), pkg, "main.version="+Old); err != nil {
		return err
	}
	return s.Build(ctx, s.Released(name), pkg, append([]string{"main.version=" + New}, newValues...)...)
}

// Released returns the path of a binary in the directory that Sign packs.
func (s *Scene) Released(name string) string {
	return filepath.Join(s.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, name)
}

// Archive returns the path of the archive from Sign, relative to Dir.
func (s *Scene) Archive() string { return "./" + s.Product + "-" + New + ".zip" }

// Sign creates the key pair release.key and release.pub, and a signed archive of version New. run is Command or Quiet.
func (s *Scene) Sign(ctx context.Context, run func(context.Context, ...string) error, packFlags ...string) error {
	pack := append([]string{"upgrade", "pack"}, packFlags...)
	for _, args := range [][]string{
		{"upgrade", "keygen", "--no-password", "--out", "release"},
		append(pack, "--version", New, "--counter", "2", "--out", s.Archive(), "release"),
		{"upgrade", "sign", "--key", "release.key", s.Archive()},
	} {
		if err := run(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// Build compiles the package pkg in the directory from [Source] to the file out. values are assignments for the
// linker's -X flag, such as "main.version=1.0.0".
func (s *Scene) Build(ctx context.Context, out, pkg string, values ...string) error {
	if s.Link != nil {
		return s.Link(out, values...)
	}
	source, err := Source()
	if err != nil {
		return err
	}
	flags := "-s -w"
	for _, v := range values {
		flags += " -X " + v
	}
	// Omit -trimpath, so that the packages compiled for the demo itself are reused from the build cache.
	cmd := exec.CommandContext(ctx, "go", "build", "-mod=readonly", "-buildvcs=false",
		"-ldflags", flags, "-o", out, pkg)
	cmd.Dir = filepath.Join(source, s.Module)
	// With GOTMPDIR, the files of an interrupted build are removed with the demo's directory.
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOTMPDIR="+s.Dir)
	interruptible(cmd)
	if text, err := cmd.CombinedOutput(); errors.Is(err, exec.ErrNotFound) {
		return errors.New("the demo builds two versions of this server, and there is no go command: " +
			"install Go (https://go.dev/dl), and have it in PATH")
	} else if err != nil {
		return fmt.Errorf("build %s in %s: %w\n%s", filepath.Base(out), source, err, text)
	}
	return nil
}
