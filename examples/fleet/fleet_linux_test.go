package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// patience is the time limit of each wait. Only a hang reaches it.
const patience = servertest.DefaultTimeout

// Exit codes of the operator's commands.
const exitOK, exitRefused, exitFailed, exitDrift = 0, 3, 4, 25

// quick holds the settings of most tests. Eviction and rollback timeouts exceed patience, so a run that waited for one
// would fail its test.
var quick = rehearsal{
	Heartbeat: 750 * time.Millisecond, Evict: time.Hour,
	HealthDelay: time.Millisecond, MinHealthy: 200 * time.Millisecond, ConfirmTimeout: 20 * time.Minute,
}

// leaderHeartbeat is for a member that must stay the leader. It is replaced only after a stall of at least 6 s.
const leaderHeartbeat = 2 * time.Second

// A fleet is a group of server processes that share a unique fleet name in a real PostgreSQL.
type fleet struct {
	t        testing.TB
	settings rehearsal // for members created from now on
	database string    // URL
	dir      string    // for files that belong to no member
	members  []*member // including those that have left
}

// newFleet returns an empty fleet. Its members are stopped at the end of the test.
func newFleet(t testing.TB, database string, settings rehearsal) *fleet {
	t.Helper()
	settings.Fleet = strings.ToLower(rand.Text())
	return &fleet{t: t, settings: settings, database: database, dir: t.TempDir()}
}

// startFleet returns a fleet of n members that run v0, in the shared database. It makes the test parallel.
func startFleet(t *testing.T, n int, settings rehearsal) *fleet {
	t.Helper()
	t.Parallel()
	return newFleet(t, sharedPostgres(t).URL(), settings).grow(n)
}

// grow starts n members that run v0, and waits until all have joined.
func (f *fleet) grow(n int) *fleet {
	f.t.Helper()
	for range n {
		f.machine(v0).start()
	}
	f.settled(v0, f.members...)
	return f
}

// machine makes a member with a version installed, and does not start it.
func (f *fleet) machine(version string) *member {
	f.t.Helper()
	host := servertest.New(f.t)
	host.Install(builds, version)
	host.Label = fmt.Sprintf("m%d", len(f.members)+1)

	m := &member{f: f, host: host}
	m.server = &server{rehearsal: f.settings, database: f.database, addr: host.Addr, dir: host.Dir}
	m.ID = host.Label
	f.members = append(f.members, m)
	return m
}

// want returns an error unless ok.
func want(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// await polls done, but leaves more of the processors to a large fleet than servertest.Poll does.
func await(ctx context.Context, limit time.Duration, done func() error) error {
	return show.Await(ctx, limit, 250*time.Millisecond, done)
}

func (f *fleet) await(done func(context.Context) error) {
	f.t.Helper()
	check(f.t, await(f.t.Context(), patience, func() error { return done(f.t.Context()) }))
}

// awaitStatus polls the member until its status satisfies the condition.
func (m *member) awaitStatus(what string, is func(upgrade.Status) bool) (s upgrade.Status) {
	m.f.t.Helper()
	m.f.await(func(ctx context.Context) (err error) {
		if s, err = m.status(ctx); err != nil || is(s) {
			return err
		}
		text, _ := json.Marshal(s)
		return fmt.Errorf("want that %s; %s says %s", what, m.ID, text)
	})
	return s
}

// awaitSoleMember waits until no other member is healthy, which makes this one the leader. A member that could not
// leave in time stays listed.
func (m *member) awaitSoleMember() {
	m.f.t.Helper()
	m.awaitStatus("it is alone", func(s upgrade.Status) bool {
		own, _ := row(s, m.ID)
		isOther := func(r upgrade.StatusMember) bool { return r.Healthy && r.ID != m.ID }
		return own.Healthy && !slices.ContainsFunc(s.Members, isOther)
	})
}

// settled waits until the members serve version, and the status shows that, with no trial or turn in progress.
func (f *fleet) settled(version string, members ...*member) upgrade.Status {
	f.t.Helper()
	for _, m := range members {
		m.serves(version)
	}
	return members[0].awaitStatus(fmt.Sprintf("%d members have settled on %s", len(members), version), func(s upgrade.Status) bool {
		n := 0
		for _, m := range s.Members {
			if m.Healthy && m.Version == version && !m.OnTrial && m.PutBackAt == nil {
				n++
			}
		}
		return n >= len(members) && s.Status != "working"
	})
}

// row returns the entry for member id in a status.
func row(s upgrade.Status, id string) (m upgrade.StatusMember, listed bool) {
	i := slices.IndexFunc(s.Members, func(m upgrade.StatusMember) bool { return m.ID == id })
	if i < 0 {
		return m, false
	}
	return s.Members[i], true
}

// command returns an upgrade command that runs on the member's machine.
func (m *member) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, builds.Binary(m.f.t, v0), append([]string{"upgrade"}, args...)...)
	cmd.Env = append(os.Environ(), "SHOP_DIR="+m.upgrades(), "SHOP_YES=1")
	return cmd
}

// try runs an upgrade command, and returns its output and exit code.
func (m *member) try(args ...string) (string, int) {
	m.f.t.Helper()
	return m.host.Begin(m.command(m.f.t.Context(), args...))()
}

// do runs an upgrade command that must succeed. On a stalled machine most members may briefly miss their heartbeats,
// which rightly causes a refusal. A refusal changes nothing, so it is retried.
func (m *member) do(args ...string) (out string) {
	m.f.t.Helper()
	m.f.await(func(context.Context) error {
		var code int
		out, code = m.try(args...)
		err := want(code == exitOK, "upgrade %v at %s: exit code %d\n%s", args, m.ID, code, out)
		if code != exitRefused {
			check(m.f.t, err)
		} else {
			m.f.t.Log(err)
			time.Sleep(m.Heartbeat)
		}
		return err
	})
	return out
}

// roll upgrades the fleet to a version, and returns the status at the end.
func (m *member) roll(version string) upgrade.Status {
	m.f.t.Helper()
	m.do(builds.Archive(m.f.t, version))
	return m.ends("finished")
}

// begin starts an upgrade.
func (m *member) begin(version string, flags ...string) {
	m.f.t.Helper()
	m.do("stage", builds.Archive(m.f.t, version))
	m.do(append([]string{"start"}, flags...)...)
}

// pause starts an upgrade, and returns once it has paused: with the member that is done, and those that wait for their
// turn.
func (f *fleet) pause(version string, flags ...string) (done *member, pending []*member) {
	f.t.Helper()
	f.members[0].begin(version, append(flags, "--pause-after", "1")...)
	s := f.members[0].awaitStatus("the run pauses", func(s upgrade.Status) bool { return s.Paused != nil && s.Progress.Done == 1 })
	for _, m := range f.members {
		if r, _ := row(s, m.ID); r.State == "done" {
			done = m
		} else {
			pending = append(pending, m)
		}
	}
	return done, pending
}

// ends waits until the run has ended, and checks its final status.
func (m *member) ends(status string) upgrade.Status {
	m.f.t.Helper()
	s := m.awaitStatus("the run ends", func(s upgrade.Status) bool { return s.Status == "finished" || s.Status == "failed" })
	if s.Status != status {
		m.f.t.Fatalf("the run is %s, want %s: %s", s.Status, status, *s.FinalState)
	}
	m.f.t.Log(*s.FinalState)
	return s
}

// names checks that the final line of a run names the members.
func (f *fleet) names(s upgrade.Status, members ...*member) {
	f.t.Helper()
	for _, m := range members {
		if !regexp.MustCompile(`\b` + m.ID + `\b`).MatchString(*s.FinalState) {
			f.t.Errorf("the final line does not name %s: %s", m.ID, *s.FinalState)
		}
	}
}

// firstToHit injects a fault into version on all members, starts an upgrade to it, and returns the first member that
// hits the fault. It removes the fault from the others.
func (f *fleet) firstToHit(t fileFault, version string) (first *member, cure func(), others []*member) {
	f.t.Helper()
	cures := map[*member]func(){}
	for _, m := range f.members {
		cures[m] = m.inject(t, version)
	}
	f.members[0].begin(version)
	f.await(func(context.Context) error {
		i := slices.IndexFunc(f.members, func(m *member) bool { return m.logged(t.file(version)) > 0 })
		if i >= 0 {
			first = f.members[i]
		}
		return want(i >= 0, "nobody has met %s", t.file(version))
	})
	others = f.except(first)
	for _, m := range others {
		cures[m]()
	}
	return first, cures[first], others
}

// except returns all other members.
func (f *fleet) except(members ...*member) []*member {
	return slices.DeleteFunc(slices.Clone(f.members), func(m *member) bool { return slices.Contains(members, m) })
}

// wantContains checks that a text has all the parts.
func wantContains(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
