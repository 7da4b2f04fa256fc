package sqlcluster

import (
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
)

// keptChanges is how many changes of the record, and of the membership, are remembered. Who is further behind reads all anew.
const keptChanges = 8192

// newTag returns a text that is never drawn again.
func newTag() string { return rand.Text()[:16] }

// A point is a moment in the history of the record or of the membership. Rev counts commits, and may be reached again after
// some were lost. Tag tells those apart.
type point struct {
	Rev int64
	Tag string
}

// logChange is the part of a statement that logs the change for which its table head has raised a counter. names is SQL for an
// array of what has changed.
func logChange(topic, names string) string {
	return `,
	logged AS (INSERT INTO @changes (fleet, topic, rev, tag, names) SELECT $1, '` + topic + `', rev, tag, ` + names + ` FROM head),
	forgotten AS (DELETE FROM @changes WHERE fleet = $1 AND topic = '` + topic + `'
		AND rev = (SELECT rev FROM head) - ` + strconv.Itoa(keptChanges) + `)`
}

// isLogged is SQL for whether the log has a point, and with it all that came after.
func isLogged(topic, rev, tag string) string {
	return `EXISTS (SELECT FROM @changes WHERE fleet = $1 AND topic = '` + topic + `' AND rev = ` + rev + ` AND tag = ` + tag + `)`
}

// namesAfter is a query for the names of what has changed after a revision.
func namesAfter(topic, rev string) string {
	return `SELECT DISTINCT unnest(names) AS name FROM @changes WHERE fleet = $1 AND topic = '` + topic + `' AND rev > ` + rev
}

// A history is what this process has heard of changes of the record. All its calls of Wait are answered from it.
//
// A place to wait from is an epoch and a revision. The epoch is drawn anew whenever the history has a gap, so that every place
// from before, or from another process, counts as "any key has changed".
type history struct {
	epoch   string // "" until the database has answered
	at      point
	floor   int64    // the oldest revision that changes goes back to
	changes []change // oldest first
}

// A change says that a key was written at rev, or since the poll before.
type change struct {
	rev int64
	key string
}

// restart forgets all that was before at.
func (h *history) restart(at point) { *h = history{epoch: newTag(), at: at, floor: at.Rev} }

// advance notes that keys have changed up to at.
func (h *history) advance(at point, keys []string) {
	if extra := len(h.changes) - keptChanges; extra > 0 {
		h.floor, h.changes = h.changes[extra-1].rev, h.changes[extra:]
	}
	h.at = at
	for _, key := range keys {
		h.changes = append(h.changes, change{at.Rev, key})
	}
}

func (h *history) position() string { return h.epoch + "." + strconv.FormatInt(h.at.Rev, 10) }

// after returns the keys that have changed after a place, if that is known.
func (h *history) after(position string) (keys []string, known bool) {
	epoch, number, _ := strings.Cut(position, ".")
	rev, err := strconv.ParseInt(number, 10, 64)
	if err != nil || h.epoch == "" || epoch != h.epoch || rev < h.floor || rev > h.at.Rev {
		return nil, false
	}
	for _, c := range slices.Backward(h.changes) {
		if c.rev <= rev {
			break
		}
		keys = append(keys, c.key)
	}
	slices.Sort(keys)
	return slices.Compact(keys), true
}
