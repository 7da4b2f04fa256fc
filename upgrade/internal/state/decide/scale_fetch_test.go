package decide

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// The downloads of a simulated fleet that fetches by wave, as package sqlcluster serves them: four readers share one
// link batch by batch, and the others poll for a slot ever less often.
const (
	readers      = 4
	batches      = 12                     // of 50 MB
	downloadTime = 450 * time.Millisecond // 50 MB at 111 MB/s, which is 1 Gbit/s
	roundTrip    = 2 * time.Millisecond
	checkTime    = time.Second // to verify the archive, and again to run the checks

	// From the upload to the start of an automatic run: the leader verifies and stores the archive, notices that
	// within a second, and checks itself three times.
	uploadTime = checkTime + downloadTime + time.Second + 3*checkTime
)

// A link is the network connection to the database.
type link struct {
	reading int
	free    time.Time // when the last batch has passed
	hangs   func(*node) bool
}

// download gets the archive for n, which has waited since began.
func (c *crowd) download(n *node, began time.Time) {
	if c.link.hangs != nil && c.link.hangs(n) {
		return
	}

	if c.link.reading == readers {
		pause := min(max(c.now.Sub(began)/4, 25*time.Millisecond), c.heartbeat())
		c.after(pause+c.within(pause), func() { c.download(n, began) })
		return
	}

	c.link.reading++
	c.readBatches(n, batches)
}

// readBatches reads the remaining batches of the archive for n, one after the other.
func (c *crowd) readBatches(n *node, left int) {
	if left == 0 {
		c.link.reading--
		n.local.Fetching = false
		n.stored = true
		c.wake(n, 0)
		return
	}

	// The batch queues behind those of the other readers.
	queued := max(c.link.free.Sub(c.now), 0)
	transfer := downloadTime * time.Duration(max(1, c.slower)) / batches
	c.link.free = c.now.Add(queued + transfer)
	c.after(c.link.free.Sub(c.now)+roundTrip, func() { c.readBatches(n, left-1) })
}

// hold does ActFetchRelease.
func (c *crowd) hold(n *node) {
	if n.stored {
		n.local.VerifiedSums = "sums"
		n.local.ArchiveMissing = false
		return
	}

	n.local.Fetching = true
	n.local.ArchiveMissing = true
	c.download(n, c.now)
}

var byWave = tracking.Rollout{Waves: growing.Waves, FetchByWave: true}

func TestThousandMembersFetchByWaveInTenMinutes(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()

	c := upgradeWithin(t, 1000, byWave, 10*time.Minute)

	t.Logf("%v, the canary restarts after %v, %d swaps, %d lost, largest value %d bytes",
		c.elapsed().Round(time.Second), c.firstRestart.Round(time.Second), c.swaps, c.lost, c.largest)
}

// It takes too long for a test.
func BenchmarkTenThousandMembersFetchByWave(b *testing.B) {
	for b.Loop() {
		c := upgradeWithin(b, 10_000, byWave, 80*time.Minute)
		c.reportTo(b)
		b.ReportMetric(c.firstRestart.Seconds(), "canary-restart-s")
	}
}

// Four downloads together take 4.5 minutes, so members are queued for longer than a quarter of MemberTimeout.
func TestSlowDownloadsSkipNoMember(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	const members = 30
	c := newCrowd(t, crowdConfig{members: members, rollout: byWave, slower: 150})
	c.run.Rules.MemberTimeout = 20 * time.Minute

	c.playToEnd()

	if c.restarts != members {
		t.Errorf("%d members have restarted, want %d: %s", c.restarts, members, c.run.FinalState)
	}
}

// More downloads hang than are admitted at a time, and the first of them is that of the canary.
func TestHangingDownloadsAreSkipped(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	const members, hanging = 40, minFetchWindow + 2
	c := newCrowd(t, crowdConfig{members: members, rollout: byWave})
	c.link.hangs = func(n *node) bool { return n.id <= string(c.list[hanging].ID) }

	c.playToEnd()

	if c.run.Status != tracking.Finished || c.restarts != members-hanging {
		t.Errorf("the run is %s after %d restarts, want finished after %d: %s",
			c.run.Status, c.restarts, members-hanging, c.run.FinalState)
	}
	if limit := 2 * c.run.Rules.MemberTimeout; c.elapsed() > limit {
		t.Errorf("the run takes %v, want at most %v", c.elapsed(), limit)
	}
}

// One late download must not let a later zone begin, although its members have run their checks.
func TestFetchByWaveFinishesEachZone(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	const members = 60
	c := newCrowd(t, crowdConfig{
		members: members,
		rollout: tracking.Rollout{Waves: growing.Waves, ByZone: true, FetchByWave: true},
	})

	// The download of one member in the first zone begins only after two minutes.
	c.link.hangs = func(n *node) bool {
		late := n.id == string(c.list[30].ID) && c.elapsed() < 2*time.Minute
		if late {
			c.after(time.Second, func() { c.download(n, c.now) })
		}
		return late
	}

	// Zones take their turns in the order of their names, except that the first leader goes last.
	firstLeader := c.leader.id
	latestZone := ""
	c.decided = func(_ View, step Step) {
		for _, turn := range step.Run.Turns {
			if turn.Zone < latestZone && turn.Member != firstLeader {
				t.Fatalf("%s of %s has its turn after %s has begun", turn.Member, turn.Zone, latestZone)
			}
			latestZone = max(latestZone, turn.Zone)
		}
	}

	c.playToEnd()

	if c.restarts != members {
		t.Errorf("%d members have restarted, want %d: %s", c.restarts, members, c.run.FinalState)
	}
}
