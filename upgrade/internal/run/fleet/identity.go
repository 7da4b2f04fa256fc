package fleet

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Identify returns the ID of this member: configured if it is set, or otherwise the host name with a random suffix,
// which is saved in the journal. If the journal was copied from another member, Identify first clears that member's
// state. After an error, the ID is valid for this process only.
func Identify(started *guard.Started, backend Backend, configured string) (id string, err error) {
	j := started.Journal.Now()
	was, here := j.Fleet, journal.Fleet{Name: j.Fleet.Name, Place: binfile.Place(started.Program, configured)}
	if named, ok := backend.(interface{ Name() string }); ok {
		here.Name = cmp.Or(named.Name(), here.Name)
	}
	here.Host, _ = os.Hostname()
	if configured == "" {
		name, _, _ := strings.Cut(here.Host, ".")
		if cluster.MemberID(name).Check() != nil {
			name = ""
		}
		here.Member = cmp.Or(name, "member") + "-" + strings.ToLower(rand.Text()[:5])
	}
	// An ordinary restart writes nothing, and neither does a server that cannot take a turn.
	if j.Adopt(here); !reflect.DeepEqual(j.Fleet, was) && started.Program.Path != "" {
		err = started.Journal.Note(func(j *journal.Journal) { j.Adopt(here) })
	}
	return cmp.Or(configured, j.Fleet.Member), err
}

// contested is the journal.Fleet.Place of a member that shares its ID with a running clone. It matches no machine, so
// the next start takes a new ID.
const contested = "contested"

// maxRan is how many binaries the journal lists as having been fleet members. The list reaches further back than any
// previous binary that is still kept.
const maxRan = 32

// updateJournal saves in the local journal the fleet state that must survive a restart or a database restore: the
// running binary, the revision of the record, the outcomes of releases, and the oldest allowed version. It writes only
// if something has changed.
func (m *Member) updateJournal(v *decide.View) {
	j := m.started.Journal.Now()
	state := v.Run.Fleet
	next := j.Fleet
	running := archive.Digest(v.Local.Digest)
	upgraded := j.New == running && !j.Back && j.Phase != journal.PhaseNone || m.started.PutBackFrom != ""
	if next.Program != "" && next.Program != running && !upgraded {
		// An operator or a rollback installed this binary, so do not replace it with the current target.
		next.Pinned = state.SetBy
	}
	next.Program = running
	if !slices.Contains(next.Ran, running) {
		next.Ran = append(slices.Clone(next.Ran[max(0, len(next.Ran)-maxRan+1):]), running)
	}
	seen := fmt.Sprint(state.SetBy, " ", state.Oldest, " ", state.HaltedAt.Unix(), " ", state.Requested, " ", v.Run.ID)
	if seen != next.Seen && !v.Rewound {
		next.Rev, next.Seen, next.Mark = v.Run.Rev, seen, record.LastMark(&v.Run)
	}
	next.Outcomes = decide.MergeOutcomes(next.Outcomes, decide.Outcomes(&v.Run))
	if own := v.Local.Version; j.Idle() { // the NoWayBack of a binary on trial may still be retracted
		next.Oldest = raiseVersionLimit(raiseVersionLimit(next.Oldest, state.Oldest, own), next.Migrated, own)
	}
	if next.Member == m.id && m.Record.Contested() {
		// A running clone has the same ID. This makes the next start choose a new one.
		next.Place = contested
	}
	if reflect.DeepEqual(next, j.Fleet) || j.Broken != nil || m.started.Program.Path == "" {
		return
	}
	note := func(j *journal.Journal) {
		next.Migrated, next.Suspect = j.Fleet.Migrated, j.Fleet.Suspect // other goroutines write these
		j.Fleet = next
	}
	if err := m.started.Journal.Note(note); err != nil && !errors.Is(err, journal.ErrRollingBack) {
		m.log.Warn("cannot record the state of the fleet in the journal", "error", err)
	}
}

// raiseVersionLimit returns the new minimum version: limit if that is higher than current and the running version meets
// it, and otherwise current. The machine refuses to roll back from an archive older than that minimum.
func raiseVersionLimit(current, limit, running string) string {
	if !version.AtMost(limit, running) {
		return current
	}
	if order, ok := version.Compare(current, limit); current == "" || ok && order < 0 || !ok && limit == running {
		return limit
	}
	return current
}

// MinAvailable parses setting, and returns a function that maps the size of the fleet to the number of other members
// that must serve while one restarts. The setting is a number, a percentage such as "75%" (rounded up), or "" for half
// (rounded down). Only a number can keep the sole member of a fleet from restarting.
func MinAvailable(setting string) (func(members int) int, error) {
	digits, share := strings.CutSuffix(strings.TrimSpace(setting), "%")
	n, err := strconv.Atoi(strings.TrimSpace(digits))
	switch {
	case digits == "" && !share:
		return func(members int) int { return members / 2 }, nil
	case err != nil || n < 0 || share && n > 99:
		return nil, fmt.Errorf("%.40q is neither a number of servers, such as 3, nor a whole percentage below 100%%, such as 75%%: %w",
			setting, fs.ErrInvalid)
	case !share:
		return func(int) int { return n }, nil
	}
	return func(members int) int {
		if members <= 1 {
			return 0
		}
		return (members*n + 99) / 100
	}, nil
}
