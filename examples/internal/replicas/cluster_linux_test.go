package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/proctest"
	"github.com/leaderlast/leaderlast/tracking"
)

// released stands for the program with the library of a released commit, whose version is 1.0.0.
const released = "released"

// programs are what members run.
type programs struct {
	today    *linktest.Program
	released []byte
}

// A site is a cluster of real processes. The ID of a member begins with v if it has a vote; v1 begins the cluster.
type site struct {
	programs
	t       *testing.T
	dir     string
	members map[string]*member
	ids     []string
}

type member struct {
	http, raft string
	process    *show.Process
}

// newSite starts members, each given as ID=version.
func newSite(t *testing.T, p programs, members ...string) *site {
	dir, err := os.MkdirTemp("", "replicas-") // short: the path of a socket is
	s := &site{programs: p, t: t, dir: dir, members: map[string]*member{}}
	s.must(err)
	t.Cleanup(func() {
		for _, id := range s.ids {
			if s.members[id].process.Kill(); t.Failed() {
				t.Logf("%s:\n%s", id, s.members[id].process.LastLog())
			}
		}
		os.RemoveAll(dir)
	})
	s.install(filepath.Join(dir, "tool"), "0.0.0")
	for _, m := range members {
		id, version, _ := strings.Cut(m, "=")
		s.join(id, version)
	}
	s.await("all members answer", func() bool {
		_, err := s.command("check", "--allow-outage").Output()
		return err == nil
	})
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) install(path, version string) {
	s.must(os.MkdirAll(filepath.Dir(path), 0o755))
	if version != released {
		s.must(s.today.Write(path, map[string]string{"main.version": version}))
		return
	}
	syscall.ForkLock.RLock() // a child that has it open for writing keeps it from being started
	defer syscall.ForkLock.RUnlock()
	s.must(os.WriteFile(path, s.released, 0o755))
}

// join starts a member, and adds it to the cluster.
func (s *site) join(id, version string) {
	toHTTP, toRaft := proctest.Listen(s.t), proctest.Listen(s.t)
	m := &member{http: toHTTP.Addr().String(), raft: toRaft.Addr().String()}
	s.install(filepath.Join(s.dir, id, "replicas"), version)
	freeport.Release(toHTTP)
	freeport.Release(toRaft)
	cmd := exec.Command("./replicas", "-id", id, "-http", m.http, "-raft", m.raft, fmt.Sprint("-first=", id == "v1"))
	cmd.Dir = filepath.Join(s.dir, id)
	var err error
	m.process, err = show.Start(cmd, filepath.Join(s.dir, id, "log"))
	s.must(err)
	s.members[id], s.ids = m, append(s.ids, id)
	s.await(id+" serves", func() bool { return s.runs(id) != "" })
	if id[0] == 'v' {
		s.make(id, "voter")
	} else {
		s.make(id, "non-voter")
	}
	s.await(id+" has caught up", func() bool { return s.ask(id, "/member?id="+id) != "" })
}

// make has whoever leads make the member id a voter, a non-voter or the leader.
func (s *site) make(id, role string) {
	s.await(id+" is "+role, func() bool {
		return slices.ContainsFunc(s.ids, func(at string) bool {
			return at[0] == 'v' && s.ask(at, fmt.Sprintf("/%s?id=%s&at=%s", role, id, s.members[id].raft)) != ""
		})
	})
}

// runs returns the version with which a member answers; "" if it does not.
func (s *site) runs(id string) string { return s.ask(id, "/") }

func (s *site) ask(id, path string) string {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get("http://" + s.members[id].http + path)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	if text, err := io.ReadAll(res.Body); err == nil && res.StatusCode == http.StatusOK {
		return string(text)
	}
	return ""
}

// await polls, since nothing reports what other processes do.
func (s *site) await(what string, ok func() bool) {
	s.t.Helper()
	for limit := time.Now().Add(showtest.Patience); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(limit) {
			s.t.Fatalf("never: %s\n%+v", what, s.run())
		}
	}
}

// command is one of today's program on the machine of v1.
func (s *site) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "../tool", append([]string{"upgrade"}, args...)...)
	cmd.Dir = filepath.Join(s.dir, "v1")
	return cmd
}

func (s *site) order(line string) string {
	s.t.Helper()
	out, err := s.command(strings.Fields(line)...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

// stage packs and stages a program, which has that version.
func (s *site) stage(program, version string) {
	s.install(filepath.Join(s.dir, version, "bin", runtime.GOOS, runtime.GOARCH, "replicas"), program)
	s.order(fmt.Sprintf("pack --version %[1]s --counter 1 --stored --out ../%[1]s.zip ../%[1]s", version))
	s.order("stage ../" + version + ".zip")
}

// put writes a file into the directories of members, or removes it if text is "".
func (s *site) put(name, text string, ids ...string) {
	for _, id := range ids {
		if path := filepath.Join(s.dir, id, name); text == "" {
			s.must(os.Remove(path))
		} else {
			s.must(os.WriteFile(path, []byte(text), 0o600))
		}
	}
}

// swaps returns every value that the run has had, in their order.
func (s *site) swaps() (runs []tracking.Run) {
	all, _ := os.ReadFile(filepath.Join(s.dir, "swaps"))
	for line := range bytes.Lines(all) {
		if r, err := tracking.DecodeRun(bytes.TrimSpace(line)); err == nil { // the last one may be incomplete
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b tracking.Run) int { return cmp.Compare(a.Rev, b.Rev) })
	return runs
}

func (s *site) run() tracking.Run {
	runs := append([]tracking.Run{{}}, s.swaps()...)
	return runs[len(runs)-1]
}

// prepared waits until all those members are about to drain.
func (s *site) prepared(ids ...string) {
	s.t.Helper()
	s.await(fmt.Sprint(ids, " are prepared"), func() bool {
		r := s.run()
		return !slices.ContainsFunc(ids, func(id string) bool { return r.Turn(id) == nil || r.Turn(id).State != tracking.Prepared })
	})
}

// ends waits for the end of the run. It returns which turns were in flight after each grant, as in "n1, n2 n3".
func (s *site) ends(want tracking.Status) (grants string) {
	s.t.Helper()
	s.await("the run ends", func() bool { return s.run().Status != tracking.Working })
	end, before := s.run(), tracking.Run{}
	if end.Status != want {
		s.t.Fatalf("%s, want %s", end.FinalState, want)
	}
	var all []string
	for _, r := range s.swaps() {
		var ids []string
		for _, t := range r.Turns {
			ids = append(ids, t.Member)
		}
		if r.ID == end.ID && slices.ContainsFunc(ids, func(id string) bool { return before.Turn(id) == nil }) {
			all = append(all, strings.Join(ids, " "))
		}
		if before = r; r.ID == end.ID && r.Status == tracking.Working && (r.Format != 1 || r.Rules.MaxUnavailable != 1) {
			s.t.Errorf("the run has format %d and max_unavailable %d", r.Format, r.Rules.MaxUnavailable)
		}
	}
	return strings.Join(all, ", ")
}

// allRun waits until those members answer with version; all members if none is named.
func (s *site) allRun(version string, ids ...string) {
	s.t.Helper()
	if ids == nil {
		ids = s.ids
	}
	for _, id := range ids {
		s.await(id+" runs "+version, func() bool { return s.runs(id) == version })
	}
}
