package capabilitiestest

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/capabilities"
)

// fakeCopier is a Copier that keeps capabilities in a map, and so needs no privileges.
type fakeCopier struct{ has map[string]string }

func (b *fakeCopier) text(path string) (string, error) {
	if _, err := os.Stat(path); err != nil {
		return "", err
	}
	return b.has[path], nil
}

func (b *fakeCopier) give(path, text string) error {
	b.has[path] = text
	return nil
}

func (b *fakeCopier) Copy(ctx context.Context, dst, src string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	want, err := b.text(src)
	if err == nil {
		_, err = b.text(dst)
	}
	if err == nil {
		b.has[dst] = want
	}
	return err
}

func (b *fakeCopier) Check(ctx context.Context, dst, src string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	want, err := b.text(src)
	if err != nil {
		return err
	}
	if have, err := b.text(dst); err == nil && have != want {
		return fs.ErrExist
	} else if err == nil || want == "" {
		return nil
	}
	if err := os.WriteFile(dst, nil, 0o600); err != nil {
		return err
	}
	return os.Remove(dst)
}

func (b *fakeCopier) setup(c capabilities.Copier) Setup {
	return Setup{Copier: c, Give: b.give, Text: b.text}
}

func TestFakeCopier(t *testing.T) {
	TestCopier(t, func(*testing.T) Setup {
		b := &fakeCopier{map[string]string{}}
		return b.setup(b)
	})
}

// broken is a fakeCopier with one of its methods replaced.
type broken struct {
	*fakeCopier
	copy, check method
}

// A method replaces a method of fakeCopier, and may call the original.
type method func(b *fakeCopier, ctx context.Context, dst, src string) error

func (b *broken) Copy(ctx context.Context, dst, src string) error {
	if b.copy != nil {
		return b.copy(b.fakeCopier, ctx, dst, src)
	}
	return b.fakeCopier.Copy(ctx, dst, src)
}

func (b *broken) Check(ctx context.Context, dst, src string) error {
	if b.check != nil {
		return b.check(b.fakeCopier, ctx, dst, src)
	}
	return b.fakeCopier.Check(ctx, dst, src)
}

// brokenCopiers has Copiers that break one clause, and no other.
var brokenCopiers = []struct {
	clause, does string
	copy, check  method
}{
	{clause: "Copied", does: "copies onto files only that have some", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if have, err := b.text(dst); err == nil && have == "" && ctx.Err() == nil {
			return nil
		}
		return b.Copy(ctx, dst, src)
	}},
	{clause: "Exactly", does: "adds to what is there", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		before := b.has[dst]
		err := b.Copy(ctx, dst, src)
		if before != "" && b.has[src] != "" && before != b.has[src] {
			b.has[dst] = before + " " + b.has[src]
		}
		return err
	}},
	{clause: "TakenAway", does: "ignores a source without capabilities", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if b.has[src] == "" {
			return nil
		}
		return b.Copy(ctx, dst, src)
	}},
	{clause: "LeftAlone", does: "takes having nothing to do for a failure", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if have, err := b.text(dst); err == nil && have == b.has[src] {
			return errors.New("nothing to do")
		}
		return b.Copy(ctx, dst, src)
	}},
	{clause: "LeftAlone", does: "writes a file that needs nothing", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if have, err := b.text(dst); err == nil && have == b.has[src] {
			return os.Chtimes(dst, time.Now(), time.Now())
		}
		return b.Copy(ctx, dst, src)
	}},
	{clause: "NothingElse", does: "takes the file from others", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if have, err := b.text(dst); err == nil && have != b.has[src] && ctx.Err() == nil {
			os.Chmod(dst, 0o700)
		}
		return b.Copy(ctx, dst, src)
	}},
	{clause: "NothingElse", does: "moves them", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		have := b.has[dst]
		err := b.Copy(ctx, dst, src)
		if err == nil && have != b.has[src] {
			b.has[src] = ""
		}
		return err
	}},
	{clause: "Failed", does: "does not mind that there is no file", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if err := b.Copy(ctx, dst, src); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}},
	{clause: "CheckPasses", does: "wants a file to try it on", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if _, err := b.text(dst); err != nil && ctx.Err() == nil {
			return err
		}
		return b.Check(ctx, dst, src)
	}},
	{clause: "CheckTells", does: "does not try", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if _, err := b.text(dst); err != nil && ctx.Err() == nil {
			return nil
		}
		return b.Check(ctx, dst, src)
	}},
	{clause: "CheckLeavesNothing", does: "leaves the file that it was tried on", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		_, taken := b.text(dst)
		err := b.Check(ctx, dst, src)
		if err == nil && taken != nil {
			err = os.WriteFile(dst, nil, 0o600)
		}
		return err
	}},
	{clause: "CheckEqual", does: "wants the name for itself", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if _, err := b.text(dst); err == nil && ctx.Err() == nil {
			return fs.ErrExist
		}
		return b.Check(ctx, dst, src)
	}},
	{clause: "CheckTaken", does: "fails without a name", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		err := b.Check(ctx, dst, src)
		if errors.Is(err, fs.ErrExist) {
			err = errors.New("no")
		}
		return err
	}},
	{clause: "CheckTaken", does: "does not look where there is nothing to give", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if b.has[src] == "" {
			return nil
		}
		return b.Check(ctx, dst, src)
	}},
	{clause: "CheckChangesNothing", does: "tries it on the file that is there", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		err := b.Check(ctx, dst, src)
		if errors.Is(err, fs.ErrExist) {
			b.has[dst] = b.has[src]
		}
		return err
	}},
	{clause: "Cancelled", does: "copies after cancellation", copy: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		return b.Copy(context.WithoutCancel(ctx), dst, src)
	}},
	{clause: "Cancelled", does: "does not say why it ended", check: func(b *fakeCopier, ctx context.Context, dst, src string) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return b.Check(ctx, dst, src)
	}},
}

// Each clause must detect its own violation, and no other.
func TestClauses(t *testing.T) {
	caught := map[string]bool{}
	for _, c := range brokenCopiers {
		caught[c.clause] = true
		t.Run(c.clause+": "+c.does, func(t *testing.T) {
			for _, clause := range clauses {
				b := &fakeCopier{map[string]string{}}
				s := b.setup(&broken{b, c.copy, c.check})
				s.Dir = t.TempDir()
				err := clause.check(t.Context(), s)
				if failed, want := err != nil, clause.name == c.clause; failed != want {
					t.Errorf("clause %s: %v", clause.name, err)
				}
			}
		})
	}
	for _, c := range clauses {
		if !caught[c.name] {
			t.Errorf("no Copier breaks the clause %s", c.name)
		}
	}
}
