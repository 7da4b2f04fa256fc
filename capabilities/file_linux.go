package capabilities

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Copy gives the regular file dst exactly the capabilities of src, and verifies the result. See [Copier].
func (f File) Copy(ctx context.Context, dst, src string) error {
	if err := f.copy(ctx, dst, src); err != nil {
		return fmt.Errorf("capabilities: copy to %s: %w", dst, err)
	}
	return nil
}

// copy gives the file dst the Linux file capabilities of src, and reads them back to verify that. If the process may
// not set them itself, it runs the configured command.
func (f File) copy(ctx context.Context, dst, src string) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	want, err := read(src)
	if err != nil {
		return err
	}

	// A symbolic link can have attributes too, so setting them on one would look like success.
	info, err := os.Lstat(dst)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("it is not a regular file but %v: %w", info.Mode().Type(), fs.ErrInvalid)
	}
	have, err := read(dst)
	if err != nil {
		return err
	}
	if have.same(want) {
		return nil
	}

	if err := f.write(ctx, dst, src, want); err != nil {
		return err
	}
	written, err := read(dst)
	if err != nil {
		return err
	}
	if !written.same(want) {
		return fmt.Errorf("read back after writing: %w", ErrDiffer)
	}
	return nil
}

// write gives dst the capabilities want, which were read from src. If want is empty, it removes those of dst.
func (f File) write(ctx context.Context, dst, src string, want set) error {
	_, err := retryOnEINTR(func() (int, error) {
		if want.raw == nil {
			return 0, unix.Lremovexattr(dst, attribute)
		}
		return 0, unix.Lsetxattr(dst, attribute, want.raw, 0)
	})
	switch {
	case errors.Is(err, unix.EPERM) && want.raw != nil:
		// This process may not set capabilities, but the configured command may.
		return f.run(ctx, dst, src, want)
	case errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("the file system cannot hold the capabilities of %s: %w", src, errors.ErrUnsupported)
	case err != nil:
		return &fs.PathError{Op: "write capabilities", Path: dst, Err: err}
	}
	return nil
}

// Check returns an error if [File.Copy] would fail with the same arguments. It leaves no changes behind. See [Copier].
func (f File) Check(ctx context.Context, dst, src string) error {
	if err := f.check(ctx, dst, src); err != nil {
		return fmt.Errorf("capabilities: check %s: %w", dst, err)
	}
	return nil
}

// check tests before an upgrade whether the file capabilities of src can be copied to dst. It creates dst as an empty
// file, tries the copy, and removes the file again. An existing dst passes only if it already has those capabilities.
func (f File) check(ctx context.Context, dst, src string) error {
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	want, err := read(src)
	if err != nil {
		return err
	}

	// If src has no capabilities (raw is nil) and dst does not exist, there is nothing to set or remove.
	if _, statErr := os.Lstat(dst); want.raw == nil && errors.Is(statErr, fs.ErrNotExist) {
		return nil
	}

	emptyDst, err := os.OpenFile(dst, os.O_RDWR|os.O_CREATE|os.O_EXCL|unix.O_NOFOLLOW, 0o600)
	if errors.Is(err, fs.ErrExist) {
		if isRegularWith(dst, want) {
			return nil // the existing file already has the capabilities of src
		}
		// A check must leave no changes behind, so it cannot try the copy on an existing file.
		return fmt.Errorf("the name is taken; discard what is prepared, then check again: %w", err)
	}
	if err != nil {
		return err
	}
	defer emptyDst.Close()

	copyErr := f.copy(ctx, dst, src)
	removeErr := removeIfSame(emptyDst, dst)
	if copyErr != nil {
		return copyErr
	}
	return removeErr
}

// isRegularWith reports whether path is a regular file that has the capabilities want.
func isRegularWith(path string, want set) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	have, err := read(path)
	return err == nil && have.same(want)
}

// removeIfSame removes path if it still refers to the open file.
func removeIfSame(file *os.File, path string) error {
	own, err := file.Stat()
	if err != nil {
		return err
	}

	current, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !os.SameFile(own, current) {
		return nil
	}
	return os.Remove(path)
}

// Text returns the capabilities of path in the form that setcap reads, such as
// cap_net_bind_service=ep; "" if it has none.
func Text(path string) (string, error) {
	s, err := read(path)
	if err != nil {
		return "", fmt.Errorf("capabilities: %w", err)
	}
	t, err := text(path, s)
	if err != nil {
		return "", fmt.Errorf("capabilities: %w", err)
	}
	return t, nil
}

// Equal reports whether two files have the same capabilities.
func Equal(a, b string) (bool, error) {
	sa, err := read(a)
	if err != nil {
		return false, fmt.Errorf("capabilities: %w", err)
	}
	sb, err := read(b)
	if err != nil {
		return false, fmt.Errorf("capabilities: %w", err)
	}
	return sa.same(sb), nil
}
