package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

const (
	patience = 30 * time.Second  // limits a wait for something that needs no trial
	stalled  = 100 * time.Second // limits the silence of a transcript; the longest trial takes a warm-up and a minute
)

// The outcomes of a run.
const finished, failed, held, rolledBack = "finished", "failed", "held", "rolled back"

// An observer holds what the test has seen of the upgrade status.
type observer struct {
	api        *httpapi.Client
	status     api.Status // the latest one
	transcript []string   // of all runs
	alarms     []api.Alarm
	during     func() // if set, is called at each poll, to end a case early
}

// observe reads the status, and reports whether a member has responded.
func (c *cluster) observe() bool {
	s, err := c.api.Status(c.Context())
	if err != nil {
		return false
	}
	c.status, c.alarms = s, slices.Compact(append(c.alarms, s.Alarms...))
	for _, l := range s.Transcript.Lines {
		if line := fmt.Sprint(l.At.Format("15:04:05.000 "), l.Member, " ", l.Type, ": ", l.Text); !slices.Contains(c.transcript, line) {
			c.transcript = append(c.transcript, line)
		}
	}
	return true
}

func (c *cluster) logTranscript() {
	if c.Failed() {
		c.Logf("transcript:\n%s\nwaiting: %+v\nalarms: %+v", strings.Join(c.transcript, "\n"), c.status.Waiting, c.alarms)
	}
}

// poll calls problem until it returns "". It fails the test with the last problem once expired returns true, and at once
// if a member has exited and nothing restarts it.
func (c *cluster) poll(expired func() bool, problem func() string) {
	c.Helper()
	for p := problem(); p != ""; p = problem() {
		if expired() {
			c.Fatal(p)
		} else if c.during != nil {
			c.during()
		}
		for _, m := range c.members {
			if m.Crashed() && len(m.Processes()) == 0 {
				c.Fatalf("%s is down after %d crashes, and nothing restarts it; %s", m.Label, count(crashed, m), p)
			}
		}
		time.Sleep(400 * time.Millisecond)
	}
}

func (c *cluster) eventually(problem func() string) {
	c.Helper()
	end := time.Now().Add(patience)
	c.poll(func() bool { return time.Now().After(end) }, problem)
}

func unless(ok bool, format string, args ...any) string {
	if ok {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func (c *cluster) await(what string, done func() bool) {
	c.Helper()
	c.eventually(func() string { return unless(done(), "still waiting until %s", what) })
}

func (c *cluster) awaitHealthy() {
	c.Helper()
	for _, m := range c.members {
		c.await(m.Label+" is healthy", func() bool { return m.health() == http.StatusOK })
	}
}

// awaitWrites waits until n more writes are acknowledged.
func (c *cluster) awaitWrites(n int) {
	c.Helper()
	n += len(c.clients.acknowledged())
	c.await("writes succeed", func() bool { return len(c.clients.acknowledged()) >= n })
}

// settle waits until the run, and any automatic rollback, has ended or is held. It returns the outcome.
func (c *cluster) settle() (outcome string) {
	c.Helper()
	lines, since := 0, time.Now()
	c.poll(func() bool { return time.Since(since) > stalled }, func() string {
		switch s := &c.status; {
		case !c.observe(), s.Run == nil, s.Run.GoesBack != nil:
		case s.Paused != nil && s.ObservedAt.Sub(s.Paused.Since) > 3*time.Second: // a failure may still overtake a fresh alarm
			outcome = held
		case s.Status == finished && s.Run.Kind == tracking.KindRollback:
			outcome = rolledBack
		case s.Status == finished, s.Status == failed:
			outcome = s.Status
		}
		if len(c.transcript) > lines {
			lines, since = len(c.transcript), time.Now()
		}
		return unless(outcome != "", "the run has not ended")
	})
	return outcome
}

func (c *cluster) expectOutcome(want string) {
	c.Helper()
	if got := c.settle(); got != want {
		c.Fatalf("the outcome is %q, want %q", got, want)
	}
}

// expectLeaderFailed waits for the automatic rollback after a failure with the reason LeaderFailed.
func (c *cluster) expectLeaderFailed() {
	c.Helper()
	c.expectOutcome(rolledBack)
	c.eventually(func() string {
		history, err := c.api.History(c.Context())
		found := slices.ContainsFunc(history, func(e tracking.Ending) bool { return e.Reason == "LeaderFailed" })
		return unless(found, "no run has failed with LeaderFailed: %+v, %v", history, err)
	})
}

func (c *cluster) expectWarning(text string) {
	c.Helper()
	matches := func(line string) bool {
		return strings.Contains(line, " member.warning: ") && strings.Contains(line, text)
	}
	if !slices.ContainsFunc(c.transcript, matches) {
		c.Errorf("the transcript has no member.warning with %q", text)
	}
}

// differences compares the replicas of members with each other, and with the acknowledged writes.
func (c *cluster) differences(members ...*member) (problems string) {
	reference := members[0].replica().Items
	for _, m := range members {
		items := m.replica().Items
		lost := slices.DeleteFunc(c.clients.acknowledged(), func(key string) bool { return items[key] != item{} })
		problems += unless(len(lost) == 0, "%s lacks %d acknowledged writes; ", m.Label, len(lost)) +
			unless(maps.Equal(items, reference), "%s differs from %s; ", m.Label, members[0].Label)
	}
	return problems
}

// expectReplicas checks that writes succeed, stops the clients, and checks that all members run version. The status
// must name exactly the given members as damaged, and all other replicas must be complete and equal.
func (c *cluster) expectReplicas(version string, damaged ...string) {
	c.Helper()
	c.awaitWrites(3)
	c.clients.stop()
	intact := slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return slices.Contains(damaged, m.Label) })
	c.eventually(func() string {
		problems := unless(c.observe(), "there is no status; ")
		for _, m := range c.status.Members {
			want := slices.Contains(damaged, m.ID)
			problems += unless(m.Version == version, "%s runs %s, want %s; ", m.ID, m.Version, version) +
				unless((m.Damaged != "") == want, "%s has the damage %q, want damage: %t; ", m.ID, m.Damaged, want)
		}
		return problems + c.differences(intact...)
	})
}

func (c *cluster) expectSeverityOK() {
	c.Helper()
	var status struct {
		Situation struct{ Severity, Headline string }
	}
	c.first.Must(json.Unmarshal([]byte(c.command("status", "-o", "json")), &status))
	if status.Situation.Severity != "ok" {
		c.Errorf("the status is %+v, want the severity ok", status.Situation)
	}
}
