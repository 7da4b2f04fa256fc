package record

import (
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A rival is another process that has written this member's report, and may be running with the same member ID.
type rival struct {
	rev              tracking.Revision // its last report, which counts once even if overwriting it fails
	times            int               // how often it has written the report
	seen, yieldUntil time.Time         // when rev was first read; until when this process does not write
}

const (
	// rivalTimes is how many writes prove that a rival is alive. One is not enough, because a failed successor leaves
	// its report behind.
	rivalTimes = 2
	// rivalPause is how long a process then stops writing its report. Otherwise the two would overwrite each other in a
	// tight loop.
	rivalPause = time.Minute
)

// yieldsToRival is called after this member's stored report was read. boot is the ID of the process that wrote the
// report, and rev is its revision. yieldsToRival reports whether this process should stop writing for now, because
// another process, a rival, keeps writing under the same member ID.
func (r *Record) yieldsToRival(boot string, rev tracking.Revision) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	// Until this process has written the report, another author is merely its predecessor.
	byOtherProcess := boot != "" && boot != r.c.Boot
	hasWrittenBefore := r.report.Boot == r.c.Boot
	if !byOtherProcess || !hasWrittenBefore {
		return false
	}

	r.forgetRivals()
	return r.countRivalWrite(boot, rev)
}

// countRivalWrite counts the write with the revision rev by the rival process boot, once per revision. It reports
// whether this process was already pausing its own writes. The caller must hold r.mu.
func (r *Record) countRivalWrite(boot string, rev tracking.Revision) bool {
	writer := r.rivals[boot]
	now := time.Now()
	if rev != writer.rev {
		writer.rev = rev
		writer.times++
		writer.seen = now
	}

	// After enough writes, begin a pause. The current write still goes ahead, so that the rival detects this process.
	paused := now.Before(writer.yieldUntil)
	if !paused && writer.times >= rivalTimes {
		writer.yieldUntil = now.Add(rivalPause)
	}
	r.rivals[boot] = writer
	return paused
}

// Contested reports whether another running process has the ID of this member. Both find that out before either pauses.
// It stays true for up to two minutes after the other has exited.
func (r *Record) Contested() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetRivals()
	for _, other := range r.rivals {
		if other.times >= rivalTimes {
			return true
		}
	}
	return false
}

// forgetRivals forgets the other processes that have stopped writing this member's report, so that they no longer count
// as duplicates of its ID. The caller holds r.mu.
func (r *Record) forgetRivals() {
	maps.DeleteFunc(r.rivals, func(_ string, other rival) bool { return time.Since(other.seen) > 2*rivalPause })
}
