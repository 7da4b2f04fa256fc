package main

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/reboottest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// shortTrial is the flag that lets a restarted member end its reservation soon.
const shortTrial = "-min-healthy=500ms"

func TestDrain(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cases{
		"all-at-once": with(allDrainAtOnce, plain, shortTrial),
		"packaged":    with(packagedDrain, packaged, shortTrial),
		"abandoned":   with(abandonedDrain, plain, "-health-delay=1h"),
	}.run(t, "all-at-once", "packaged", "abandoned")
}

// All machines drain, stop and start at once, under continuous writes. They take turns, no member has to wait for an
// election timeout, and no write is lost.
func allDrainAtOnce(c *cluster) {
	down := 2 * time.Second
	if tiertest.Runs(c.TB, tiertest.Proof) {
		down = 20 * time.Second
	}

	timeouts := count(timedOut, c.members...)
	stopWriter := c.startWriter()

	var machines []*reboottest.Machine
	for _, m := range c.members {
		machines = append(machines, c.machine(m, c.beginDrain(m).Succeeded))
	}
	reboottest.All(c, down, machines...)
	c.awaitNoDrain()

	traffic := stopWriter()
	c.Logf("each member was down for %v; the longest gap in %d writes was %v",
		down, traffic.Sent-traffic.Failed, traffic.LongestGap.Round(time.Millisecond))

	c.expectNoTimeoutSince(timeouts)
	c.expectReplicas(oldVersion)
	c.expectSeverityOK()
}

// A packaged member starts the file that a patch has installed, which ends its reservation. Meanwhile, the commands of
// the other two give up waiting, and leave nothing behind.
func packagedDrain(c *cluster) {
	patched := c.first
	patched.CopyFile("raftapp.new", builds.Binary(c, newVersion))
	patched.Must(os.Rename(patched.Path("raftapp.new"), patched.Tool))

	drain := c.beginDrain(patched)
	drain.Expect(upgradecmd.CodeOK, "its next start runs that file")

	others := c.except(patched)
	interrupted := c.beginDrain(others[0])
	interrupted.AwaitOutput(patched.Label)
	interrupted.Signal(os.Interrupt)
	interrupted.Expect(upgradecmd.CodeInterrupt, noReservation)
	c.beginDrain(others[1], "--timeout=2s").Expect(upgradecmd.CodeTimeout)

	reboottest.All(c, 0, c.machine(patched, drain.Succeeded))
	c.awaitNoDrain()
	if last := c.status.RollingRestart; last.Status != finished || last.Done != 1 {
		c.Errorf("the last drain is %+v, want the finished one of %s", last, patched.Label)
	}
	if got := patched.replica().Version; got != newVersion {
		c.Errorf("%s runs %q, want %s", patched.Label, got, newVersion)
	}
	c.awaitHealthy()
}

// A command that gives up while its member leaves service returns that member to service. The member's HealthDelay
// outlasts the test, so neither command can succeed.
func abandonedDrain(c *cluster) {
	m := c.except(c.first)[0]
	expectWithdrawn := func() {
		c.Helper()
		c.await("a member responds", c.observe)
		if drain := c.status.RollingRestart; drain.InProgress() {
			c.Fatalf("the command has left its drain: %+v", drain)
		}
		c.awaitHealthy()
	}

	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP} {
		interrupted := c.beginDrain(m)
		c.await(m.Label+" fails its health route", func() bool { return m.health() == http.StatusServiceUnavailable })
		c.await("the status shows that", func() bool {
			return strings.Contains(c.command("status"), "not_serving=Drained")
		})

		interrupted.Signal(signal)
		interrupted.Expect(upgradecmd.CodeInterrupt, noReservation)
		expectWithdrawn()
	}
	if strings.Contains(m.ServerLog(), "DrainPending") {
		c.Error("the server has logged the repeated requests")
	}

	c.beginDrain(m, "--timeout=3s").Expect(upgradecmd.CodeTimeout)
	expectWithdrawn()
}

// noReservation is printed by a drain that has given up, and has undone its request.
const noReservation = "This command has left no reservation."

// beginDrain starts the command drain on the machine of m.
func (c *cluster) beginDrain(m *member, flags ...string) *reboottest.Command {
	args := append([]string{"drain", "--yes"}, flags...)
	return reboottest.Begin(c, m.Upgrade(args...))
}

// machine returns the machine of m, which reboots once mayStop returns true.
func (c *cluster) machine(m *member, mayStop func() bool) *reboottest.Machine {
	return &reboottest.Machine{
		Name:      m.Label,
		HealthURL: "http://" + m.Addr + "/healthz",
		MayStop:   mayStop,
		Request: func() error {
			key := c.clients.acknowledged()[0]
			return errorUnlessOK(call(http.MethodGet, m.Addr, "/keys/"+key))
		},
		Stop: func() {
			if m.replica().Leads {
				c.Errorf("%s may stop, but still leads", m.Label)
			}
			m.Must(m.Terminate())
		},
		Start: func() { c.start(m) },
	}
}

// startWriter starts a client that writes every few milliseconds, and tries the next member after a failure.
func (c *cluster) startWriter() (stop func() servertest.Traffic) {
	target := slices.Index(c.members, c.awaitLeader())
	return c.first.StartTraffic(func() error {
		err := errorUnlessOK(c.write(c.members[target]))
		if err != nil {
			target = (target + 1) % len(c.members)
		}
		return err
	})
}

func errorUnlessOK(status int) error {
	if status != http.StatusOK {
		return fmt.Errorf("status %d", status)
	}
	return nil
}

func (c *cluster) awaitLeader() (leader *member) {
	c.Helper()
	c.await("a member leads", func() bool {
		leader = c.leader()
		return leader != nil
	})
	return leader
}

// awaitNoDrain waits until no drain is in progress, and so no absence is reserved.
func (c *cluster) awaitNoDrain() {
	c.Helper()
	c.await("the drain has ended", func() bool { return c.observe() && !c.status.RollingRestart.InProgress() })
}

// expectNoTimeoutSince checks that the count of the event timedOut is still before.
func (c *cluster) expectNoTimeoutSince(before int) {
	c.Helper()
	if count(timedOut, c.members...) != before {
		c.Error("a member has begun an election after a timeout, want only leadership transfers")
	}
}

// except returns the members other than m.
func (c *cluster) except(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(other *member) bool { return other == m })
}
