package capabilitiestest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// Capabilities of the test files, which are never executed.
const (
	bindService = "cap_net_bind_service=ep"
	netRaw      = "cap_net_raw=ep"
)

var clauses = []clause{
	{"Copied", "Copy gives dst the capabilities of src",
		func(ctx context.Context, s Setup) error { return s.checkCopy(ctx, "", bindService) }},
	{"Exactly", "Copy gives dst exactly the capabilities of src: what it had before is gone",
		func(ctx context.Context, s Setup) error { return s.checkCopy(ctx, netRaw, bindService) }},
	{"TakenAway", "Copy gives dst exactly the capabilities of src: none, if that has none",
		func(ctx context.Context, s Setup) error { return s.checkCopy(ctx, bindService, "") }},
	{"LeftAlone", "if neither has any, or they are equal already, Copy leaves dst alone and returns nil",
		func(ctx context.Context, s Setup) error {
			for _, text := range []string{"", bindService} {
				dst, src, err := s.createPair(text, text)
				if err != nil {
					return err
				}
				same, err := s.watch(dst)
				if err != nil {
					return err
				}
				if err := s.Copier.Copy(ctx, dst, src); err != nil {
					return fmt.Errorf("both have %q, and Copy returns %w", text, err)
				}
				if err := same(); err != nil {
					return err
				}
			}
			return nil
		}},
	{"NothingElse", "Copy changes nothing but the capabilities of dst",
		func(ctx context.Context, s Setup) error {
			dst, src, err := s.createPair("", bindService)
			if err != nil {
				return err
			}
			same, err := s.watch(src)
			if err != nil {
				return err
			}
			before, err := os.Stat(dst)
			if err != nil {
				return err
			}
			_ = s.Copier.Copy(ctx, dst, src) // another clause checks the result
			after, err := os.Stat(dst)
			if err != nil {
				return err
			}
			if text, err := os.ReadFile(dst); err != nil || !bytes.HasPrefix(text, []byte("the program")) || after.Mode() != before.Mode() || !os.SameFile(before, after) {
				return fmt.Errorf("dst was %v, and is %v with the text %.20q: %v", before.Mode(), after.Mode(), text, err)
			}
			return same()
		}},
	{"Failed", "Copy returns an error if dst does not have the capabilities of src afterwards",
		func(ctx context.Context, s Setup) error {
			src, err := s.createFile("server", bindService)
			if err != nil {
				return err
			}
			if err := s.Copier.Copy(ctx, filepath.Join(s.Dir, nextName), src); err == nil {
				return errors.New("there is no dst, and Copy returns nil")
			}
			return nil
		}},
	{"CheckPasses", "Check returns nil if Copy is expected to succeed, also where dst does not exist",
		func(ctx context.Context, s Setup) error {
			for _, text := range []string{bindService, ""} {
				src, err := s.createFile("server", text)
				if err != nil {
					return err
				}
				if err := s.Copier.Check(ctx, filepath.Join(s.Dir, nextName), src); err != nil {
					return fmt.Errorf("src has %q, and Check returns %w", text, err)
				}
				if err := os.Remove(src); err != nil {
					return err
				}
				os.Remove(filepath.Join(s.Dir, nextName)) // another clause reports a leftover file
			}
			return nil
		}},
	{"CheckTells", "Check returns an error where Copy would fail",
		func(ctx context.Context, s Setup) error {
			src, err := s.createFile("server", bindService)
			if err != nil {
				return err
			}
			if err := s.Copier.Check(ctx, filepath.Join(s.Dir, "missing", nextName), src); err == nil {
				return errors.New("there is no directory for dst, and Check returns nil")
			}
			return nil
		}},
	{"CheckLeavesNothing", "nothing that Check changes outlives the call",
		func(ctx context.Context, s Setup) error {
			src, err := s.createFile("server", bindService)
			if err != nil {
				return err
			}
			same, err := s.watch(src)
			if err != nil {
				return err
			}
			_ = s.Copier.Check(ctx, filepath.Join(s.Dir, nextName), src)
			entries, err := os.ReadDir(s.Dir)
			if err != nil {
				return err
			}
			if len(entries) != 1 {
				return fmt.Errorf("something is left beside the program: %v", entries)
			}
			return same()
		}},
	{"CheckEqual", "a dst that exists passes if it has the capabilities of src",
		func(ctx context.Context, s Setup) error {
			dst, src, err := s.createPair(bindService, bindService)
			if err != nil {
				return err
			}
			return s.Copier.Check(ctx, dst, src)
		}},
	{"CheckTaken", "if a dst that exists has others than src, the error wraps fs.ErrExist",
		func(ctx context.Context, s Setup) error {
			for _, has := range [][2]string{{"", bindService}, {netRaw, bindService}, {bindService, ""}} {
				dst, src, err := s.createPair(has[0], has[1])
				if err != nil {
					return err
				}
				if err := s.Copier.Check(ctx, dst, src); !errors.Is(err, fs.ErrExist) {
					return fmt.Errorf("dst has %q and src %q, and Check returns %v", has[0], has[1], err)
				}
				if err := errors.Join(os.Remove(dst), os.Remove(src)); err != nil {
					return err
				}
			}
			return nil
		}},
	{"CheckChangesNothing", "a dst that exists is not changed by Check",
		func(ctx context.Context, s Setup) error {
			dst, src, err := s.createPair(netRaw, bindService)
			if err != nil {
				return err
			}
			same, err := s.watch(dst)
			if err != nil {
				return err
			}
			_ = s.Copier.Check(ctx, dst, src)
			return same()
		}},
	{"Cancelled", "once ctx is done the error wraps its cause, and a call that begins then changes nothing",
		func(ctx context.Context, s Setup) error {
			dst, src, err := s.createPair("", bindService)
			if err != nil {
				return err
			}
			cause := errors.New("capabilitiestest: nobody waits any more")
			ctx, cancel := context.WithCancelCause(ctx)
			cancel(cause)
			if err := s.Copier.Copy(ctx, dst, src); !errors.Is(err, cause) {
				return fmt.Errorf("the error of Copy is %v", err)
			}
			if err := s.Copier.Check(ctx, dst, src); !errors.Is(err, cause) {
				return fmt.Errorf("the error of Check is %v", err)
			}
			return s.wantCapabilities(dst, "")
		}},
}

// checkCopy checks that Copy changes the capabilities of dst from before to want, which are those of src.
func (s Setup) checkCopy(ctx context.Context, before, want string) error {
	dst, src, err := s.createPair(before, want)
	if err != nil {
		return err
	}
	if err := s.Copier.Copy(ctx, dst, src); err != nil {
		return err
	}
	return s.wantCapabilities(dst, want)
}

// watch records the state of the file at path, and returns a function that fails if the file has changed since.
func (s Setup) watch(path string) (func() error, error) {
	text, err := s.Text(path)
	if err != nil {
		return nil, err
	}
	past := time.Now().Add(-time.Hour).Truncate(time.Second) // so that a write changes the modification time
	if err := os.Chtimes(path, past, past); err != nil {
		return nil, err
	}
	before, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	return func() error {
		after, err := os.Lstat(path)
		if err != nil {
			return err
		}
		if !os.SameFile(before, after) || !after.ModTime().Equal(before.ModTime()) || after.Mode() != before.Mode() {
			return fmt.Errorf("%s was written or replaced", filepath.Base(path))
		}
		return s.wantCapabilities(path, text)
	}, nil
}
