package precheck

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// prereqBinary creates a binary in dir.
func prereqBinary(t *testing.T, dir string) binfile.Program {
	t.Helper()
	path := filepath.Join(dir, "provd")
	if err := os.WriteFile(path, []byte("#!/bin/sh\nexit 0\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return prereqBinaryAt(t, path)
}

func prereqBinaryAt(t *testing.T, path string) binfile.Program {
	t.Helper()
	p, err := binfile.At(path)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// healthyMachine returns a Machine that passes every check.
func healthyMachine(t *testing.T) Machine {
	t.Helper()
	platform := archive.Platform{OS: "linux", Arch: "amd64"}
	p := Machine{
		Member: "m2", Program: prereqBinary(t, t.TempDir()), Platform: platform,
		Copier: capabilities.File{},
		Method: restart.Method{
			Name:    "exec",
			Check:   func(context.Context, string) error { return nil },
			Restart: func(context.Context, string) error { return nil },
		},
		Store: t.TempDir(),
		Release: &archive.Release{Size: 10, Unpacked: 20, Files: []archive.File{
			{Name: "bin/linux/amd64/provd", Size: 20, Platform: platform}}},
		Probe: func(context.Context) error { return nil },
		Data:  func() datafiles.Needs { return datafiles.Needs{} },

		Withdrawn: func(string) string { return "" },
	}
	lock, err := sysinfo.Hold(p.Program)
	switch {
	case unsupported(err):
	case err != nil:
		t.Fatal(err)
	default:
		t.Cleanup(func() { lock.Close() })
		p.Lock = lock
	}
	return p
}

// checkOf returns the result of one prerequisite.
func checkOf(t *testing.T, p Machine, id string) api.Check {
	t.Helper()
	return checkIn(t, p.Run(t.Context()), id)
}

func checkIn(t *testing.T, checks []api.Check, id string) api.Check {
	t.Helper()
	for _, c := range checks {
		if c.ID == id {
			return c
		}
	}
	t.Fatalf("no check %s among %d", id, len(checks))
	return api.Check{}
}

func TestPrereqsOfHealthyMemberPass(t *testing.T) {
	p := healthyMachine(t)
	before := prereqListing(t, p.Program.Dir())
	checks := p.Run(t.Context())
	// upgrades-enabled, data-hook, archive-files, library-version and next-upgrade have found nothing, and failed-start
	// was not requested.
	if want := len(p.list()) - 6; len(checks) != want {
		t.Errorf("%d checks, want %d", len(checks), want)
	}
	for _, c := range checks {
		if c.Result != api.Pass && c.Result != api.NotRun || c.Title == "" || c.Seen == "" || c.Why == "" || c.At.IsZero() || c.Member != "m2" {
			t.Errorf("%+v", c)
		}
		if c.Fix != (api.Fix{}) {
			t.Errorf("%s passes and has a fix: %+v", c.ID, c.Fix)
		}
	}
	if err := Refuse(checks); err != nil {
		t.Errorf("refuse: %v", err)
	}
	if diff := cmp.Diff(before, prereqListing(t, p.Program.Dir())); diff != "" {
		t.Errorf("something was left behind (-before +after):\n%s", diff)
	}
}

func prereqListing(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

func TestPrereqsGoOnAfterAFailure(t *testing.T) {
	p := healthyMachine(t)
	p.Method = restart.Method{}
	p.Probe = func(context.Context) error { return errors.New("exec format error") }
	if err := os.Mkdir(p.Program.PreviousPath(), 0o755); err != nil {
		t.Fatal(err)
	}
	var failed []string
	for _, c := range p.Run(t.Context()) {
		if c.Result == api.Fail {
			failed = append(failed, c.ID)
		}
	}
	if diff := cmp.Diff([]string{"previous-kept", "restart-method", "new-program-starts"}, failed); diff != "" {
		t.Errorf("failed (-want +got):\n%s", diff)
	}
}

func TestPrereqsWithoutBinary(t *testing.T) {
	p := healthyMachine(t)
	p.Program = binfile.Program{}
	for _, c := range p.Run(t.Context()) {
		want := api.NotRun
		if c.ID == "binary-path" {
			want = api.Fail
		}
		if c.Result != want {
			t.Errorf("%s: %s (%s), want %s", c.ID, c.Result, c.Seen, want)
		}
	}
}

func TestPrereqSkip(t *testing.T) {
	tiertest.Slow(t)
	p := healthyMachine(t)
	p.Method.Check = func(context.Context, string) error { return errors.New("2 children live") }
	p.Skip = []string{"restart-method", "container"}
	checks := p.Run(t.Context())
	c := checkIn(t, checks, "restart-method")
	if c.Result != api.Skipped || c.Fix.Text == "" || !strings.Contains(c.Seen, "2 children live") {
		t.Errorf("%+v", c)
	}
	if c := checkIn(t, checks, "container"); c.Result == api.Skipped {
		t.Error("a check that passes is called skipped")
	}
	if err := Refuse(checks); err != nil {
		t.Errorf("refuse: %v", err)
	}

	// A mandatory check is not skipped, even if it is listed in Skip.
	p = healthyMachine(t)
	p.Probe = func(context.Context) error { return errors.New("no") }
	p.Skip = []string{"new-program-starts"}
	if c := checkOf(t, p, "new-program-starts"); c.Result != api.Fail {
		t.Errorf("%+v", c)
	}
}

// A child that is about to exit is no obstacle, but one that keeps running is.
func TestRestartMethodIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, good := 0, 3
		p := Machine{Program: binfile.Program{Path: "/opt/provd"}, Method: restart.Method{
			Name:    "exec",
			Restart: func(context.Context, string) error { return nil },
			Check: func(context.Context, string) error {
				if asked++; asked < good {
					return fmt.Errorf("1 child process is alive, seen %d times", asked)
				}
				return nil
			},
		}}
		if f := p.restartMethod(t.Context()); f.Result != api.Pass || asked != 3 {
			t.Errorf("asked %d times: %+v", asked, f)
		}
		asked, good = 0, 99
		if f := p.restartMethod(t.Context()); f.Result != api.Fail || asked != restartTries || !strings.Contains(f.Seen, "seen 4 times") {
			t.Errorf("asked %d times: %+v", asked, f)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if f := p.restartMethod(ctx); f.Result != api.Fail {
			t.Errorf("%+v", f)
		}
	})
}

func TestValidateSkip(t *testing.T) {
	for _, test := range []struct {
		ids              []string
		reason, wantText string
	}{
		{nil, "", ""},
		{[]string{"container", "binary-shared", "no-new-privileges", "restart-method", "binary-in-package"}, "", ""},
		{[]string{"container", "all"}, "CheckUnknown", `"all"`},
		{[]string{"dir-writable", "container", "file-system"}, "CheckNotSkippable", "dir-writable, file-system"},
		{[]string{"archive-signature"}, "CheckNotSkippable", "archive-signature"},
		{[]string{"two-voters"}, "CheckNotSkippable", "two-voters"},
		{[]string{"binary-path"}, "CheckNotSkippable", "binary-path"},
	} {
		err := ValidateSkip(test.ids)
		if test.reason == "" {
			if err != nil {
				t.Errorf("%v: %v", test.ids, err)
			}
			continue
		}
		var r *api.Refusal
		if !errors.As(err, &r) || r.Kind != api.Invalid || r.Reason != test.reason ||
			!strings.Contains(r.Message, test.wantText) || strings.Contains(r.Message, "container") || !strings.Contains(r.Remedy, "container") {
			t.Errorf("%v: %#v", test.ids, err)
		}
	}
}

func TestRefuse(t *testing.T) {
	blocked := api.Check{ID: "dir-writable", Member: "m2", Severity: api.Blocker, Result: api.Fail,
		Title: "It cannot be written.", Seen: "/opt is root:root",
		Fix: api.Fix{Text: "Give it away.", Command: "sudo chown 1 /opt", Where: "m2"}}
	other := api.Check{ID: "dir-space", Member: "m3", Severity: api.Blocker, Result: api.Fail, Title: "Full."}
	fine := []api.Check{
		{ID: "a", Severity: api.Blocker, Result: api.Pass}, {ID: "b", Severity: api.Blocker, Result: api.NotRun},
		{ID: "c", Severity: api.Blocker, Result: api.Skipped}, {ID: "d", Severity: api.Warning, Result: api.Fail},
	}
	if err := Refuse(fine); err != nil {
		t.Errorf("refused: %v", err)
	}
	got := Refuse(append(fine, blocked, other))
	want := &api.Refusal{Kind: api.NotReady, Reason: "PrerequisiteFailed", Member: "m2",
		Message: "dir-writable on m2: It cannot be written (/opt is root:root); 1 more check fails",
		Remedy:  "Give it away. Run: sudo chown 1 /opt", Checks: []api.Check{blocked, other}}
	if diff := cmp.Diff(error(want), got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if err := Refuse(append(fine, blocked, other, other)); !strings.HasSuffix(err.Error(), "; 2 more checks fail") {
		t.Errorf("%v", err)
	}
}

func TestPrereqLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := Machine{Program: binfile.Program{Path: "/opt/provd"}}
		release := make(chan struct{})
		defer close(release)
		hang := func(context.Context) finding { <-release; return passes("late") }

		start := time.Now()
		f := p.runWithTimeout(t.Context(), prereq{run: hang})
		if f.Result != api.Fail || f.Fix.Text == "" || f.Fix.Command == "" || time.Since(start) != Limit {
			t.Errorf("after %v: %+v", time.Since(start), f)
		}
		p.timedOut = true
		start = time.Now()
		if f := p.runWithTimeout(t.Context(), prereq{run: hang}); f.Result != api.Fail || time.Since(start) != shortLimit {
			t.Errorf("behind another: after %v: %+v", time.Since(start), f)
		}
		// A check without a limit ends with its caller's context.
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		start = time.Now()
		if f := p.runWithTimeout(ctx, prereq{limit: -1, run: hang}); f.Result != api.NotRun || time.Since(start) != time.Hour {
			t.Errorf("after %v: %+v", time.Since(start), f)
		}
		if f := p.runWithTimeout(ctx, prereq{run: hang}); f.Result != api.NotRun || !strings.Contains(f.Seen, "deadline") {
			t.Errorf("begun after its end: %+v", f)
		}
	})
}

func TestPrereqsAreNamedOnce(t *testing.T) {
	seen := make(map[string]bool)
	for _, q := range (Machine{}).list() {
		if seen[q.id] || q.id != strings.ToLower(q.id) || strings.ContainsAny(q.id, " _") {
			t.Errorf("id %q", q.id)
		}
		seen[q.id] = true
		if q.severity == "" || !strings.HasSuffix(q.title, ".") || q.why == "" || strings.HasSuffix(q.why, ".") {
			t.Errorf("%+v", q)
		}
	}
}
