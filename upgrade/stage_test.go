package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

func TestRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		defer func() { p.End() }()
		ctx := t.Context()
		if _, err := p.Start(ctx, StartOptions{}); err != nil {
			WantRefusal(t, err, NotFound, "NothingStaged")
		}
		WantRefusal(t, p.Unstage(ctx, api.UnstageOptions{}), NotFound, "NothingStaged")
		empty := func(what string) {
			t.Helper()
			for info := range m.Blobs.List(ctx) {
				t.Errorf("%s: left in the store: %v", what, info)
			}
			if m.Run().Status != tracking.None {
				t.Errorf("%s: status %q", what, m.Run().Status)
			}
		}
		_, err := p.Stage(ctx, strings.NewReader("hello"), api.StageOptions{Size: -1})
		WantRefusal(t, err, Invalid, archive.NotAnArchive)
		empty("not an archive")
		good := string(Packed(t, "1.1.0"))
		_, err = p.Stage(ctx, strings.NewReader(good[:len(good)/2]), api.StageOptions{Size: int64(len(good))})
		WantRefusal(t, err, Short, "BodyEndedEarly")
		empty("short")
		_, err = p.Stage(ctx, strings.NewReader(good), api.StageOptions{Size: -1, Digest: archive.DigestOf([]byte("x"))})
		WantRefusal(t, err, Invalid, "DigestMismatch")
		empty("other digest")
		_, err = p.Stage(ctx, strings.NewReader(good), api.StageOptions{Size: 1 << 40})
		WantRefusal(t, err, TooLarge, "ArchiveTooLarge")
		_, err = p.Stage(ctx, io.MultiReader(strings.NewReader(good[:100]), brokenReader{fmt.Errorf("write: %w", syscall.ENOSPC)}), api.StageOptions{Size: -1})
		WantRefusal(t, err, NoSpace, "StoreFull")
		empty("no space")

		Stage(t, p, "1.1.0")
		_, err = p.Stage(ctx, strings.NewReader(string(Packed(t, "1.2.0"))), api.StageOptions{Size: -1})
		WantRefusal(t, err, Conflict, "AlreadyStaged")
		st, err := p.Stage(ctx, strings.NewReader(good), api.StageOptions{Size: -1})
		if err != nil || !st.Already || st.Release.Manifest.Version != "1.1.0" {
			t.Errorf("the same again: %+v, %v", st, err)
		}
		_, err = p.Start(ctx, StartOptions{Plan: "other"})
		WantRefusal(t, err, NotReady, "PlanChanged")
		_, err = p.Start(ctx, StartOptions{Skip: []string{"binary-path"}})
		WantRefusal(t, err, Invalid, "CheckNotSkippable")

		if err := p.Unstage(ctx, api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		empty("unstaged")
		if err := p.Unstage(ctx, api.UnstageOptions{}); err != nil {
			t.Errorf("a repeated unstage: %v", err)
		}
		time.Sleep(2 * time.Minute)
		WantRefusal(t, p.Unstage(ctx, api.UnstageOptions{}), NotFound, "NothingStaged")
	})
}

type brokenReader struct{ err error }

func (b brokenReader) Read([]byte) (int, error) { return 0, b.err }

// A second archive is refused while a run works, and a second start is not.
func TestWhileWorking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		_, p := Begun(t, func(c *Config) {
			c.Drain = func(ctx context.Context) (func(), error) {
				select {
				case <-hold:
				case <-ctx.Done():
				}
				return func() {}, nil
			}
		})
		p.Until(t.Context(), func(r runstate.Run) bool { return r.Turn("m1") != nil && r.Turn("m1").State == tracking.Restarting })
		_, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.2.0"))), api.StageOptions{Size: -1})
		WantRefusal(t, err, Conflict, "RunInProgress")
		run, err := p.Start(t.Context(), StartOptions{})
		if r, _ := p.Record(t.Context()); err != nil || run != r.ID {
			t.Errorf("a second start: %s, %v", run, err)
		}
		close(hold)
		<-p.Ended
	})
}

// Start probes the new binary before changing anything. Stage never executes it.
func TestProbeRefuses(t *testing.T) {
	for name, c := range map[string]struct{ script, wantText string }{
		"crashes":        {"#!/bin/sh\necho no such library >&2\nexit 127\n", "no such library"},
		"other version":  {Script("9.9.9"), "9.9.9"},
		"no probe":       {"#!/bin/sh\nexit 0\n", "upgrade.Probe"},
		"not executable": {"#!/does/not/exist\n", "does not start"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				p := m.Boot()
				defer p.End()
				if _, err := p.Stage(t.Context(), strings.NewReader(string(PackedAs(t, "1.1.0", c.script))),
					api.StageOptions{Size: -1}); err != nil {
					t.Fatal(err)
				}
				_, err := p.Start(t.Context(), StartOptions{})
				no := WantRefusal(t, err, NotReady, "PrerequisiteFailed")
				if !strings.Contains(no.Message, "new-program-starts") || !strings.Contains(no.Checks[0].Seen, c.wantText) {
					t.Errorf("message %q and check %q do not say %q", no.Message, no.Checks[0].Seen, c.wantText)
				}
				if strings.Contains(no.Message, "no such library") {
					t.Errorf("the message, which may go into logs and notices, has the output of the program: %q", no.Message)
				}
				if m.Run().Status != tracking.Staged || m.Installed() != "1.0.0" || len(m.Leftovers()) > 0 {
					t.Errorf("status %s, installed %s, beside it %v", m.Run().Status, m.Installed(), m.Leftovers())
				}
			})
		})
	}
}

// Once a signed release is accepted, unsigned archives and lower counters stay refused.
func TestTrustMovesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		if err := p.EditJournal(func(j *journal.Journal) { j.Floor, j.Signed = 5, true }); err != nil {
			t.Fatal(err)
		}
		_, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, "1.1.0"))), api.StageOptions{Size: -1})
		no := WantRefusal(t, err, Untrusted, archive.NoKeys)
		t.Log(no.Message)
		p.End()
	})
}

// If the archive is unstaged during Start, the refusal does not blame this machine.
func TestUnstagedWhileStarting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		remove := func() {}
		m.Edit = func(c *Config) {
			c.Restart.Check = func(context.Context, string) error { remove(); return nil }
		}
		p := m.Boot()
		defer p.End()
		Stage(t, p, "1.1.0")
		remove = func() {
			remove = func() {}
			if err := p.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
				t.Error(err)
			}
		}
		_, err := p.Start(t.Context(), StartOptions{})
		WantRefusal(t, err, NotFound, "NothingStaged")
	})
}

// An upload replaces the staged run that it names, unless that run has started in the meantime.
func TestStageReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		defer func() { p.End() }()
		ctx := t.Context()
		Stage(t, p, "1.1.0")
		first := m.Run()
		next := string(Packed(t, "1.2.0"))
		o := api.StageOptions{Size: int64(len(next)), Digest: archive.DigestOf([]byte(next)), Replace: "another"}
		_, err := p.Stage(ctx, strings.NewReader(next), o)
		WantRefusal(t, err, Conflict, "AlreadyStaged")
		o.Replace = first.ID
		if _, err := p.Stage(ctx, strings.NewReader(next[:100]), o); err == nil || m.Run().ID != first.ID {
			t.Errorf("after half an upload: %v, and run %+v", err, m.Run())
		}
		st, err := p.Stage(ctx, strings.NewReader(next), o)
		if err != nil || m.Run().ID != st.Run || m.Run().Archive.Version != "1.2.0" || m.Run().Status != tracking.Staged {
			t.Fatalf("%v, and run %+v", err, m.Run())
		}

		// It is started while the upload that would replace it is read.
		last := string(Packed(t, "1.3.0"))
		o = api.StageOptions{Size: int64(len(last)), Digest: archive.DigestOf([]byte(last)), Replace: st.Run}
		started := false
		_, err = p.Stage(ctx, readerFunc(func(b []byte) (int, error) {
			if !started {
				started = true
				if _, err := p.Start(ctx, StartOptions{}); err != nil {
					t.Error(err)
				}
			}
			n := copy(b, last)
			last = last[n:]
			if n == 0 {
				return 0, io.EOF
			}
			return n, nil
		}), o)
		if !errors.As(err, new(*Refusal)) { // because of the run, or of the binary that it has installed
			t.Errorf("an upload beside a run that has begun: %v", err)
		}
		if r := m.Run(); r.ID != st.Run || r.Status == tracking.Staged || r.Wish == tracking.Cancel {
			t.Errorf("the run that has begun: %+v", r)
		}
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
