package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

func (b *box) isAllowed(digest string) bool {
	b.f.mu.Lock()
	defer b.f.mu.Unlock()
	return b.allowed[digest]
}

// versionOf returns a readable name for the binary with the given digest.
func (f *fleet) versionOf(digest string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n, d := range f.digests {
		if d == digest {
			return versionName(n)
		}
	}
	return digest
}

// everybodyRuns checks that all processes run version when the record shows a finished run. For a member that the test
// has just stopped, it checks the installed binary.
func (f *fleet) everybodyRuns(version string) {
	f.mu.Lock()
	paths := map[string]string{}
	for _, b := range f.boxes {
		paths[b.id] = b.binary
		if b.pid != 0 {
			paths[b.id] = fmt.Sprintf("/proc/%d/exe", b.pid)
		}
	}
	f.mu.Unlock()
	for id, path := range paths {
		if d, _, err := f.monitor.digest(path); err != nil || f.versionOf(d) != version {
			f.problem("finished, but %s has %s, not %s (%v)", id, f.versionOf(d), version, err)
		}
	}
}

// steady starts the demo's load on all members, at a low rate.
func (f *fleet) steady() *load {
	nodes := []*node{}
	for _, b := range f.boxes {
		nodes = append(nodes, b.node)
	}
	l := newLoad(f.t.Context(), fmt.Sprintf("v%d", f.next), waitLimit, nodes)
	client := func(fresh bool) *http.Client {
		return show.Client(fresh, web.Trust(filepath.Join(f.boxes[0].dir, "data")))
	}
	for i := range nodes {
		h := &loadClient{home: i, kind: i % 2, http: client(i%2 == 0)}
		l.add(h, 100*time.Millisecond, func(ctx context.Context, h *loadClient) error {
			return errors.Join(l.write(ctx, h), l.read(ctx, h))
		})
	}
	return l
}

// settle makes the final checks of a scenario: all members serve and agree on the status, no acknowledged write is
// lost, and the monitor has found no problem.
func (f *fleet) settle(l *load, s upgrade.Status) {
	f.t.Helper()
	l.end()
	var lost int
	var first string
	err := f.retry(func(ctx context.Context) (err error) {
		lost, first, err = l.lost(ctx, l.nodes)
		return err
	})
	if err != nil || lost > 0 || l.missing > 0 {
		f.problem("%d acknowledged writes are lost (%s), %d reads did not find theirs; %v", lost, first, l.missing, err)
	}
	if l.writes.Sent == 0 || l.writes.Failed > 0 {
		f.problem("%d writes sent, %d never acknowledged", l.writes.Sent, l.writes.Failed)
	}
	f.logf("%d writes, longest gap %v", l.writes.Sent, l.gap.Round(time.Millisecond))
	for _, b := range f.boxes {
		var own *upgrade.Status
		err := f.retry(func(ctx context.Context) (err error) {
			own, _, err = b.record(ctx, "")
			return err
		})
		if err != nil || own.Revision < s.Revision || fmt.Sprint(own.FinalState != nil, own.Run.ID) != fmt.Sprint(s.FinalState != nil, s.Run.ID) {
			f.problem("%s tells another story: %+v, %v", b.id, own, err)
		}
	}
	f.judgeExits()
	f.judgeExecs()
	f.breakpoints.mu.Lock()
	for _, w := range f.breakpoints.wrong {
		f.problem("%s", w)
	}
	f.breakpoints.mu.Unlock()
	f.judge()
}

// finished makes the final checks of a scenario that upgraded all members, and unstages the release.
func (f *fleet) finished(l *load) {
	f.t.Helper()
	s := f.over()
	if s.Status != string(tracking.Finished) {
		f.t.Fatalf("the run ends %s: %v\n%s", s.Status, *s.FinalState, f.story())
	}
	ids := []string{}
	for _, b := range f.boxes {
		b.version = f.next
		ids = append(ids, b.id)
	}
	want := fmt.Sprintf("finished: %s %s on %s in ", product, versionName(f.next), strings.Join(ids, " "))
	if !strings.HasPrefix(*s.FinalState, want) {
		f.problem("the final line is %q, want %q", *s.FinalState, want)
	}
	f.runs()
	f.settle(l, s)
	f.unstage()
	f.clean()
	f.allow(false)
	f.runs()
	f.judge()
}

func (f *fleet) unstage() {
	f.t.Helper()
	ctx, cancel := f.ctx()
	defer cancel()
	if err := f.client().Unstage(ctx); err != nil {
		f.t.Fatalf("unstage: %v\n%s", err, f.story())
	}
}

// runs compares each member's expected version with its running binary, its installed binary and its own report.
func (f *fleet) runs() {
	f.t.Helper()
	for _, b := range f.boxes {
		want := versionName(b.version)
		var i nodeInfo
		err1 := f.retry(func(ctx context.Context) (err error) {
			i, err = b.info(ctx, b.fresh)
			if err == nil && f.watched && i.PID != b.runs() {
				return fmt.Errorf("the test has not yet found process %d of %s", i.PID, b.id)
			}
			return err
		})
		path, _, err2 := f.monitor.digest(b.binary)
		exe, _, err3 := f.monitor.digest(fmt.Sprintf("/proc/%d/exe", b.runs()))
		if f.versionOf(path) != want || f.versionOf(exe) != want || i.Version != want {
			f.problem("%s has %s at its path, runs %s, and says %s; want %s (%v, %v, %v)",
				b.id, f.versionOf(path), f.versionOf(exe), i.Version, want, err1, err2, err3)
		}
	}
}
