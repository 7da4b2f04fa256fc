package sqlcluster

import (
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
)

// keptChanges is the length of the change logs of the record and of the membership. A process that is further behind
// rereads everything.
const keptChanges = 8192

// newTag returns a unique random string.
func newTag() string { return rand.Text()[:16] }

// A point is a position in the history of the record or of the membership. Rev counts commits, and can repeat after the
// database has lost some. The random Tag distinguishes such repeats.
type point struct {
	Rev int64
	Tag string
}

// logChange returns SQL that appends to the change log of topic ("record" or "members"), and drops the oldest entry.
// Members poll that log to learn what to reread. The statement must have a CTE named head with the new revision, rev,
// and its random tag. names is SQL for the array of changed keys or members.
func logChange(topic, names string) string {
	return `,
	logged AS (INSERT INTO @changes (fleet, topic, rev, tag, names) SELECT $1, '` + topic + `', rev, tag, ` + names + ` FROM head),
	forgotten AS (DELETE FROM @changes WHERE fleet = $1 AND topic = '` + topic + `'
		AND rev = (SELECT rev FROM head) - ` + strconv.Itoa(keptChanges) + `)`
}

// isLogged returns an SQL condition that holds if the change log of topic still has the revision rev, and thus all
// later changes. Otherwise a poller must reread everything. The random tag distinguishes revision numbers that repeat
// after the database has lost commits.
func isLogged(topic, rev, tag string) string {
	return `EXISTS (SELECT FROM @changes WHERE fleet = $1 AND topic = '` + topic + `' AND rev = ` + rev + ` AND tag = ` + tag + `)`
}

// namesAfter returns an SQL query for the keys or members that have changed after rev.
func namesAfter(topic, rev string) string {
	return `SELECT DISTINCT unnest(names) AS name FROM @changes WHERE fleet = $1 AND topic = '` + topic + `' AND rev > ` + rev
}

// A history holds the changes of the record that this process has polled. It serves all calls of Wait.
//
// A position for Wait consists of an epoch and a revision. The epoch is renewed whenever the history has a gap, so that
// older positions, and those of other processes, yield "any key may have changed".
type history struct {
	epoch   string // "" until the database has answered
	at      point
	floor   int64    // changes is complete after this revision
	changes []change // oldest first
}

// A change records that key was written between the previous poll and rev.
type change struct {
	rev int64
	key string
}

// restart discards the cached list of changed keys, which may have a gap, and continues from the revision at. The new
// random epoch invalidates all earlier positions, so that Wait reports to their holders that any key may have changed.
func (h *history) restart(at point) { *h = history{epoch: newTag(), at: at, floor: at.Rev} }

// advance caches the keys that a poll has found changed up to the revision at, for Wait to report. It drops the oldest
// changes beyond keptChanges; h.floor is the revision after which the list is still complete.
func (h *history) advance(at point, keys []string) {
	if extra := len(h.changes) - keptChanges; extra > 0 {
		h.floor = h.changes[extra-1].rev
		h.changes = h.changes[extra:]
	}
	h.at = at
	for _, key := range keys {
		h.changes = append(h.changes, change{at.Rev, key})
	}
}

// position returns the token with which a caller of Wait asks for later changes: the latest revision, prefixed with a
// random epoch that changes whenever the history has a gap.
func (h *history) position() string { return h.epoch + "." + strconv.FormatInt(h.at.Rev, 10) }

// after returns the keys that have changed after position, a token from an earlier Wait. known is false if the cached
// changes cannot answer that.
func (h *history) after(position string) (keys []string, known bool) {
	// A position is an epoch and a revision. Each process has its own epoch, and renews it after a gap in its history.
	epoch, number, _ := strings.Cut(position, ".")
	rev, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		return nil, false
	}
	if h.epoch == "" || epoch != h.epoch {
		return nil, false // the position is from another process, or from before a gap
	}
	if rev < h.floor || rev > h.at.Rev {
		return nil, false // the cache covers only the revisions from h.floor to h.at.Rev
	}

	// Collect the changes from the newest back to rev.
	for _, c := range slices.Backward(h.changes) {
		if c.rev <= rev {
			break
		}
		keys = append(keys, c.key)
	}
	slices.Sort(keys)
	return slices.Compact(keys), true
}
