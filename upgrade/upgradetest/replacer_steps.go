package upgradetest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

func (x Target) prepare(ctx context.Context, binary string) error {
	if _, err := x.Replacer.Prepare(ctx, x.Release(binary)); err != nil {
		return fmt.Errorf("preparing %q: %w", binary, err)
	}
	return nil
}

// upgrade installs the named binary, with Prepare and Commit.
func (x Target) upgrade(ctx context.Context, binary string) error {
	if err := x.prepare(ctx, binary); err != nil {
		return err
	}
	if err := x.Replacer.Commit(ctx); err != nil {
		return fmt.Errorf("commit of %q: %w", binary, err)
	}
	return nil
}

// rollBack installs the previous binary as a requested rollback does, with PrepareBack and Commit.
func (x Target) rollBack(ctx context.Context) error {
	if _, err := x.Replacer.PrepareBack(ctx); err != nil {
		return fmt.Errorf("preparing the way back: %w", err)
	}
	if err := x.Replacer.Commit(ctx); err != nil {
		return fmt.Errorf("commit of the way back: %w", err)
	}
	return nil
}

// checkInstalled returns an error unless the named binary is installed. after names the preceding step in that error.
func (x Target) checkInstalled(binary, after string) error {
	got, err := x.Installed()
	if err != nil {
		return fmt.Errorf("after %s: %w", after, err)
	}
	if got != binary {
		return fmt.Errorf("after %s program %q is installed instead of %q", after, got, binary)
	}
	return nil
}

// checkAttributes returns an error unless the installed binary has the attributes want.
func (x Target) checkAttributes(want, after string) error {
	got, err := x.Attributes()
	if err == nil && got != want {
		err = fmt.Errorf("after %s the program has %s instead of %s", after, got, want)
	}
	return err
}

// checkNoLeftovers returns an error if there are files other than the installed and the previous binary.
func (x Target) checkNoLeftovers(after string) error {
	left, err := x.Left()
	if err == nil && len(left) > 0 {
		err = fmt.Errorf("after %s there is left: %q", after, left)
	}
	return err
}

// wantNotExist returns an error unless err, the result of the named call, wraps fs.ErrNotExist.
func wantNotExist(call string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("%s returned %v instead of fs.ErrNotExist", call, err)
}
