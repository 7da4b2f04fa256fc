package main

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// released names the binary built with the oldest library version. Its own version is 1.0.0.
const released = "released"

// binaries holds what the members can run.
type binaries struct {
	released []byte
	flags    []string // passed to every member
}

// A cluster consists of real processes. The ID of a member begins with v if it has a vote; v1 begins the cluster.
type cluster struct {
	binaries
	*servertest.Server // runs the operator's commands in the directory of v1; Root has a directory for each member

	members map[string]*member
	ids     []string
}

type member struct{ http, raft string }

// newCluster starts members, each given as ID=version.
func newCluster(t *testing.T, p binaries, members ...string) *cluster {
	s := &cluster{binaries: p, Server: servertest.New(t), members: map[string]*member{}}
	s.Dir, s.Tool = filepath.Join(s.Root, "v1"), filepath.Join(s.Root, "tool")
	s.install(s.Tool, "0.0.0")
	for _, m := range members {
		id, version, _ := strings.Cut(m, "=")
		s.join(id, version)
	}
	s.await("all members answer", func() bool {
		_, code := s.Begin(s.Upgrade("check", "--allow-outage"))()
		return code == 0
	})
	return s
}

func (s *cluster) install(path, version string) {
	if version != released {
		builds.Write(s, path, version)
		return
	}
	s.WriteFile(path, s.released, 0o755)
}

// join starts a member, and adds it to the cluster.
func (s *cluster) join(id, version string) {
	server, toRaft := servertest.New(s.TB), proctest.Listen(s)
	m := &member{http: server.Addr, raft: toRaft.Addr().String()}
	server.Dir = filepath.Join(s.Root, id)
	s.install(server.Path("replicas"), version)
	freeport.Release(toRaft)
	args := []string{"-id", id, "-http", m.http, "-raft", m.raft, fmt.Sprint("-first=", id == "v1")}
	server.Start(server.Command("./replicas", append(args, s.flags...)...))
	s.members[id], s.ids = m, append(s.ids, id)
	s.await(id+" serves", func() bool { return s.runs(id) != "" })
	if id[0] == 'v' {
		s.make(id, "voter")
	} else {
		s.make(id, "non-voter")
	}
	s.await(id+" has caught up", func() bool { return s.ask(id, "/member?id="+id) != "" })
}

// make asks the leader to make member id a voter, a non-voter or the leader.
func (s *cluster) make(id, role string) {
	s.await(id+" is "+role, func() bool {
		return slices.ContainsFunc(s.ids, func(at string) bool {
			return at[0] == 'v' && s.ask(at, fmt.Sprintf("/%s?id=%s&at=%s", role, id, s.members[id].raft)) != ""
		})
	})
}

// runs returns the version with which a member answers; "" if it does not.
func (s *cluster) runs(id string) string { return s.ask(id, "/") }

func (s *cluster) ask(id, path string) string {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	text, err := servertest.ReadResponse(client.Get("http://" + s.members[id].http + path))
	if err != nil {
		return ""
	}
	return text
}

// await is Await, with the run in the message of a failure.
func (s *cluster) await(what string, ok func() bool) {
	s.Helper()
	if !servertest.Poll(s.Timeout, ok) {
		s.Fatalf("never: %s\n%+v", what, s.run())
	}
}

// order runs an upgrade command with the current binary on the machine of v1.
func (s *cluster) order(line string) string {
	s.Helper()
	return s.Expect(s.Upgrade(strings.Fields(line)...))(0)
}

// stage packs and stages a binary that has the given version.
func (s *cluster) stage(source, version string) {
	binary := filepath.Join(s.Root, version)
	s.install(binary, source)
	s.Pack(binary+".zip", servertest.Release{Binary: binary,
		Manifest: archive.Manifest{Product: "replicas", Version: version, Counter: 1}})
	s.order("stage ../" + version + ".zip")
}

// put writes a file into the directories of members, or removes it if text is "".
func (s *cluster) put(name, text string, ids ...string) {
	for _, id := range ids {
		if path := filepath.Join(s.Root, id, name); text == "" {
			s.Must(os.Remove(path))
		} else {
			s.Must(os.WriteFile(path, []byte(text), 0o600))
		}
	}
}

// swaps returns every value that the run has had, in their order.
func (s *cluster) swaps() (runs []runstate.Run) {
	all, _ := os.ReadFile(filepath.Join(s.Root, "swaps"))
	for line := range bytes.Lines(all) {
		if r, err := runstate.DecodeRun(bytes.TrimSpace(line)); err == nil { // the last one may be incomplete
			runs = append(runs, r)
		}
	}
	slices.SortFunc(runs, func(a, b runstate.Run) int { return cmp.Compare(a.Rev, b.Rev) })
	return runs
}

func (s *cluster) run() runstate.Run {
	runs := append([]runstate.Run{{}}, s.swaps()...)
	return runs[len(runs)-1]
}

// prepared waits until all those members are about to drain.
func (s *cluster) prepared(ids ...string) {
	s.Helper()
	s.await(fmt.Sprint(ids, " are prepared"), func() bool {
		r := s.run()
		return !slices.ContainsFunc(ids, func(id string) bool { return r.Turn(id) == nil || r.Turn(id).State != tracking.Prepared })
	})
}

// ends waits for the end of the run. It returns which turns were in flight after each grant, as in "n1, n2 n3".
func (s *cluster) ends(want tracking.Status) (grants string) {
	s.Helper()
	s.await("the run ends", func() bool { return s.run().Status != tracking.Working })
	end, before := s.run(), runstate.Run{}
	if end.Status != want {
		s.Fatalf("%s, want %s", end.FinalState, want)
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
			s.Errorf("the run has format %d and max_unavailable %d", r.Format, r.Rules.MaxUnavailable)
		}
	}
	return strings.Join(all, ", ")
}

// allRun waits until those members answer with version; all members if none is named.
func (s *cluster) allRun(version string, ids ...string) {
	s.Helper()
	if ids == nil {
		ids = s.ids
	}
	for _, id := range ids {
		s.await(id+" runs "+version, func() bool { return s.runs(id) == version })
	}
}
