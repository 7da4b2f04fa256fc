package main

import (
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// unsafeStop is the event that a member logs if its stop costs the quorum.
const unsafeStop = "stop.unsafe"

// Members get SIGTERM without a drain. The steps share one cluster, and no write is lost in any of them.
func TestSIGTERM(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	slots <- struct{}{}
	t.Cleanup(func() { <-slots })

	c := newCluster(t, plain)
	stopped := leaderTransfersFirst(c)
	stopCostsTheQuorum(c, stopped)
	allStopAtOnce(c)
	c.expectReplicas(oldVersion)
}

// leaderTransfersFirst stops the leader, checks that it has saved the others an election timeout, and returns it.
func leaderTransfersFirst(c *cluster) *member {
	// A shutdown waits only briefly for the other members, so it rightly gives up on a stalled machine.
	const attempts = 3

	for range attempts {
		leader := c.awaitLeader()
		timeouts := count(timedOut, c.members...)
		log := leader.terminate()

		if !strings.Contains(log, "transferred leadership") {
			c.Logf("%s has stopped without a transfer:\n%s", leader.Label, log)
			c.restart(leader)
			continue
		}

		c.awaitWrites(3)
		c.expectNoTimeoutSince(timeouts)
		if strings.Contains(log, unsafeStop) {
			c.Errorf("%s has logged %s, although both others were up", leader.Label, unsafeStop)
		}
		return leader
	}

	c.Fatalf("none of %d leaders has transferred leadership", attempts)
	return nil
}

// stopCostsTheQuorum stops the leader while the member down is down, and then starts both.
func stopCostsTheQuorum(c *cluster, down *member) {
	leader := c.awaitLeader()
	log := leader.terminate()

	_, warning, _ := strings.Cut(log, unsafeStop)
	warning, _, _ = strings.Cut(warning, "\n")
	if !strings.Contains(warning, "costs the quorum") || !strings.Contains(warning, down.Label) {
		c.Errorf("%s has logged no %s that names %s:\n%s", leader.Label, unsafeStop, down.Label, log)
	}

	c.restart(down, leader)
}

// allStopAtOnce stops all members at the same moment, and then starts them.
func allStopAtOnce(c *cluster) {
	began := time.Now()
	var stopping sync.WaitGroup
	for _, m := range c.members {
		stopping.Go(func() { m.terminate() })
	}
	stopping.Wait()
	c.Logf("all members have stopped after %v", time.Since(began).Round(time.Millisecond))

	c.restart(c.members...)
}

// terminate sends SIGTERM to the member, checks that it exits with 0, and returns what it has logged meanwhile.
func (m *member) terminate() (log string) {
	m.Helper()

	before := m.ServerLog()
	if err := m.Terminate(); err != nil {
		m.Errorf("%s after SIGTERM: %v", m.Label, err)
	}
	return strings.TrimPrefix(m.ServerLog(), before)
}

// restart starts members that were stopped, and waits until the cluster is healthy and takes writes.
func (c *cluster) restart(members ...*member) {
	c.Helper()

	c.start(members...)
	c.awaitHealthy()
	c.awaitWrites(3)
}

// BenchmarkLeaderStop compares the longest gap in writes when the leader gets SIGTERM with that of a manual leadership
// transfer, under raft's default timeouts. It reports medians. The module bench reads its figures by their units.
func BenchmarkLeaderStop(b *testing.B) {
	c := newCluster(b, defaultTimeouts)
	c.clients.stop()

	var transferGaps, stopGaps []time.Duration
	for b.Loop() {
		leader := c.awaitLeader()
		transferGaps = append(transferGaps, c.gapAround(func() {
			leader.Must(errorUnlessOK(call(http.MethodPost, leader.internal, "/transfer")))
		}))

		leader = c.awaitLeader()
		stopGaps = append(stopGaps, c.gapAround(func() { leader.terminate() }))

		c.start(leader)
		c.awaitHealthy()
	}

	b.Logf("gaps of the transfers: %v", transferGaps)
	b.Logf("gaps of the stops: %v", stopGaps)

	transferGap := medianMilliseconds(transferGaps)
	stopGap := medianMilliseconds(stopGaps)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(transferGap, "transfer-gap-ms")
	b.ReportMetric(stopGap, "sigterm-gap-ms")
	b.ReportMetric(stopGap/transferGap, "sigterm/transfer")
}

// gapAround returns the longest gap in the writes from shortly before action until they succeed again.
func (c *cluster) gapAround(action func()) time.Duration {
	stopWriter := c.startWriter()
	c.awaitWrites(10)
	action()
	c.awaitWrites(10)
	return stopWriter().LongestGap.Round(100 * time.Microsecond)
}

func medianMilliseconds(gaps []time.Duration) float64 {
	sorted := slices.Sorted(slices.Values(gaps))
	return float64(sorted[len(sorted)/2]) / float64(time.Millisecond)
}
