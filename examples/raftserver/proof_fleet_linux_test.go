package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// waitLimit is the time limit of each wait, with a margin for a busy machine.
const waitLimit = servertest.DefaultTimeout

// A fleet is a cluster of real processes that is upgraded again and again. The
// test acts on it from outside, and an observer looks on.
type fleet struct {
	t           *testing.T // the current scenario
	began       time.Time  // start of the current scenario
	d           *demo
	boxes       []*box // the members of the cluster, in order
	breakpoints *breakpointServer
	record      *recorder
	key         archive.PrivateKey
	env         []string
	next        int    // version that is staged, or was last
	later       []*box // configured members that have not been started

	supervised bool        // members that exit unexpectedly are restarted
	watched    bool        // by their watchdogs rather than by the test
	way        faults.Kind // the fault of the next version
	truncated  bool        // the binary of the next version is cut off
	cancelled  []string    // versions whose runs were cancelled

	mu       sync.Mutex
	digests  map[int]string // digests of the binaries, by version
	problems []string
	notes    []string
	monitor  *monitor
}

// start starts the cluster of a group, with the first version. It ends with the group.
func (g *group) start() *fleet {
	t, size := g.t, g.size
	t.Helper()
	f := &fleet{supervised: g.supervised, watched: g.watched}
	dir, err := os.MkdirTemp("", "proof-") // short, because socket paths are limited
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	f.t, f.digests = t, map[int]string{}
	f.d = &demo{size: size, minHealthy: 300 * time.Millisecond, memberTimeout: time.Minute}
	f.d.Dir, f.d.Binary = dir, filepath.Join(dir, product)
	f.breakpoints = newBreakpointServer(t, dir, size)
	f.env = []string{holdVariable + "=" + f.breakpoints.socket}
	f.key, err = archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	f.must(os.WriteFile(filepath.Join(dir, "release.pub"), []byte(f.key.Public().Text()), 0o600))
	f.digests[0] = writeRelease(t, f.d.Binary, 0, faults.None)
	f.install(size, g.later, g.args)
	f.boxes, f.later = f.boxes[:size:size], f.boxes[size:]
	for _, b := range f.boxes {
		b.start()
	}
	f.monitor = newMonitor(f)
	f.record = newRecorder(f)
	t.Cleanup(f.end)
	for _, b := range f.boxes {
		b.bringUp()
	}
	return f
}

func (f *fleet) install(size, later int, args []string) {
	f.t.Helper()
	authority, err := democerts.New()
	f.must(err)
	addrs, err := show.FreeAddresses(2 * (size + later))
	f.must(err)
	accounts := filepath.Join(f.d.Dir, "accounts")
	f.must(os.Mkdir(accounts, 0o700))
	_, err = web.Open(accounts)
	f.must(err)
	var all []string
	for i := range size + later {
		m := member{id: fmt.Sprintf("m%d", i+1), peer: addrs[2*i], url: "https://" + addrs[2*i+1]}
		text := fmt.Sprintf("%s=%s,%s", m.id, m.peer, m.url)
		if i >= size {
			text += ",later"
		}
		all = append(all, "--member", text)
		n, err := f.d.install(m, addrs[2*i+1], accounts, authority)
		f.must(err)
		f.boxes = append(f.boxes, &box{node: n, f: f, allowed: map[string]bool{f.digests[0]: true}})
	}
	for _, b := range f.boxes {
		b.args = append(append(b.args, all...), args...)
	}
}

func (f *fleet) end() {
	f.monitor.end()
	f.record.end()
	for _, b := range f.boxes {
		f.mu.Lock()
		p, frozen := b.process, b.frozen
		b.pid = 0
		f.mu.Unlock()
		if p != nil && frozen {
			b.thaw()
		}
		if p != nil {
			p.Kill()
		}
		if f.watched {
			b.killProcesses()
		}
	}
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) problem(format string, args ...any) {
	f.mu.Lock()
	f.problems = append(f.problems, fmt.Sprintf(format, args...))
	f.mu.Unlock()
	f.logf("PROBLEM "+format, args...)
}

// logf records an event for the report of a failed scenario.
func (f *fleet) logf(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.notes = append(f.notes, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// story returns the report of the scenario's events.
func (f *fleet) story() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.breakpoints.mu.Lock()
	defer f.breakpoints.mu.Unlock()
	var b strings.Builder
	for _, text := range [][]string{f.notes, f.breakpoints.log} {
		fmt.Fprintf(&b, "%s\n\n", strings.Join(text, "\n"))
	}
	for _, box := range f.boxes {
		log, _ := os.ReadFile(filepath.Join(box.dir, product+".log"))
		lines := strings.Split(string(log), "\n")
		fmt.Fprintf(&b, "log of %s:\n%s\n", box.id, strings.Join(lines[max(0, len(lines)-40):], "\n"))
	}
	return b.String()
}

// client returns a client for all members except those in not, which may have drained and would not respond.
func (f *fleet) client(not ...string) *httpapi.Client {
	f.t.Helper()
	c := httpapi.ClientConfig{Auth: f.boxes[0].caller.Authorize, HTTP: &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: web.Trust(filepath.Join(f.boxes[0].dir, "data")), ExpectContinueTimeout: 10 * time.Second,
	}}}
	for _, b := range f.boxes {
		if !slices.Contains(not, b.id) {
			c.Servers = append(c.Servers, b.url)
		}
	}
	client, err := httpapi.NewClient(c)
	f.must(err)
	return client
}

func (f *fleet) ctx() (context.Context, context.CancelFunc) {
	return context.WithTimeout(f.t.Context(), waitLimit)
}

// retry retries ask until it succeeds, because a busy member may drop a connection or time out. If it gives up, it
// returns the last error.
func (f *fleet) retry(ask func(context.Context) error) error {
	ctx, cancel := f.ctx()
	defer cancel()
	for {
		err := ask(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		f.logf("asks again: %v", err)
		time.Sleep(50 * time.Millisecond)
	}
}

func (f *fleet) box(id string) *box {
	f.t.Helper()
	for _, b := range f.boxes {
		if b.id == id {
			return b
		}
	}
	f.t.Fatalf("there is no member %q\n%s", id, f.story())
	return nil
}

// allow sets which binaries the members may have installed: the current one, and optionally the next.
func (f *fleet) allow(next bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.boxes {
		b.allowed = map[string]bool{f.digests[b.version]: true}
		if next {
			b.allowed[f.digests[f.next]] = true
		}
	}
}

// leader returns the member that reports being the leader and has not been deposed.
func (f *fleet) leader(not ...string) *box {
	f.t.Helper()
	for limit := time.Now().Add(waitLimit); time.Now().Before(limit); {
		var who *box
		var term uint64
		for _, b := range f.boxes {
			f.mu.Lock()
			absent := b.pid == 0 || b.frozen
			f.mu.Unlock()
			if absent {
				continue
			}
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
			i, err := b.info(ctx, b.fresh)
			cancel()
			if err == nil && i.Role == "Leader" && i.Term > term {
				who, term = b, i.Term
			}
		}
		if who != nil && (len(not) == 0 || who.id != not[0]) {
			return who
		}
		time.Sleep(5 * time.Millisecond)
	}
	f.t.Fatalf("nobody leads\n%s", f.story())
	return nil
}

// over waits until the run has ended, or was removed.
func (f *fleet) over() upgrade.Status {
	f.t.Helper()
	return f.record.await(f.t, "the run is over", func(s upgrade.Status) bool {
		return s.Status == string(tracking.Finished) || s.Status == string(tracking.Failed) || s.Status == "none"
	})
}
