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
	draft := started.Journal.Now() // a copy of the journal
	storedFleet := draft.Fleet

	// Describe this machine. The random ID is used only if the journal has none that belongs to this machine.
	here := journal.Fleet{Name: storedFleet.Name, Place: binfile.Place(started.Program, configured)}
	if named, ok := backend.(interface{ Name() string }); ok {
		here.Name = cmp.Or(named.Name(), here.Name)
	}
	here.Host, _ = os.Hostname()
	if configured == "" {
		here.Member = randomID(here.Host)
	}

	// Adopt assigns a journal to this machine. Try it on the draft first, so that an ordinary restart writes nothing. A
	// server without a known path to its binary cannot take a turn, and writes nothing either.
	draft.Adopt(here)
	changed := !reflect.DeepEqual(draft.Fleet, storedFleet)
	if changed && started.Program.Path != "" {
		err = started.Journal.Note(func(j *journal.Journal) { j.Adopt(here) })
	}
	return cmp.Or(configured, draft.Fleet.Member), err
}

// randomID returns a new member ID: the first label of host, if that is valid in an ID, and a random suffix.
func randomID(host string) string {
	name, _, _ := strings.Cut(host, ".")
	if name == "" || cluster.MemberID(name).Check() != nil {
		name = "member"
	}
	return name + "-" + strings.ToLower(rand.Text()[:5])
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
	stored := m.started.Journal.Now()
	next := m.nextJournalState(&stored, v)
	writable := stored.Broken == nil && m.started.Program.Path != ""
	if !writable || reflect.DeepEqual(next, stored.Fleet) {
		return
	}

	err := m.started.Journal.Note(func(j *journal.Journal) {
		// Other goroutines write these two.
		next.Migrated = j.Fleet.Migrated
		next.Suspect = j.Fleet.Suspect
		j.Fleet = next
	})
	if err != nil && !errors.Is(err, journal.ErrRollingBack) {
		m.log.Warn("cannot record the state of the fleet in the journal", "error", err)
	}
}

// nextJournalState returns stored.Fleet, brought up to date with the running binary and the record in v. It writes
// nothing.
func (m *Member) nextJournalState(stored *journal.Journal, v *decide.View) journal.Fleet {
	inRecord := v.Run.Fleet
	next := stored.Fleet

	running := archive.Digest(v.Local.Digest)
	if m.installedDeliberately(stored, running) {
		next.Pinned = inRecord.SetBy // do not catch up to the current target, which the run SetBy has set
	}
	next.Program = running
	if !slices.Contains(next.Ran, running) { // Ran lists the last maxRan binaries that ran here
		recent := next.Ran[max(0, len(next.Ran)-maxRan+1):]
		next.Ran = append(slices.Clone(recent), running)
	}

	// Remember how far the record has come, so that a restored database can be detected. A record that has lost writes
	// (Rewound) must not overwrite that.
	seen := fmt.Sprint(inRecord.SetBy, " ", inRecord.Oldest, " ", inRecord.HaltedAt.Unix(), " ", inRecord.Requested,
		" ", v.Run.ID)
	if seen != next.Seen && !v.Rewound {
		next.Rev = v.Run.Rev
		next.Seen = seen
		next.Mark = record.LastMark(&v.Run)
	}
	next.Outcomes = decide.MergeOutcomes(next.Outcomes, decide.Outcomes(&v.Run))

	// Raise the oldest version that may run here to the fleet's limit, and to the last NoWayBack on this machine
	// (Migrated). That is permanent, so it waits for the end of a trial, in which a NoWayBack may still be retracted.
	if stored.Idle() {
		next.Oldest = raiseVersionLimit(next.Oldest, inRecord.Oldest, v.Local.Version)
		next.Oldest = raiseVersionLimit(next.Oldest, next.Migrated, v.Local.Version)
	}

	if next.Member == m.id && m.Record.Contested() {
		// A running clone has the same ID. A Place that matches no machine makes the next start choose a new ID.
		next.Place = contested
	}
	return next
}

// installedDeliberately reports whether an operator or a requested rollback has installed the binary running, since the
// fleet state of the journal stored was last updated.
func (m *Member) installedDeliberately(stored *journal.Journal, running archive.Digest) bool {
	if last := stored.Fleet.Program; last == "" || last == running {
		return false // no change of the binary is known
	}
	if stored.New == running && !stored.Back && stored.Phase != journal.PhaseNone {
		return false // an upgrade has installed it
	}
	return m.started.PutBackFrom == "" // otherwise a local rollback has restored it
}

// raiseVersionLimit returns the new minimum version: limit if that is higher than current and the running version meets
// it, and otherwise current. The machine refuses to roll back from an archive older than that minimum.
func raiseVersionLimit(current, limit, running string) string {
	if !version.AtMost(limit, running) {
		return current
	}
	if current == "" {
		return limit
	}

	order, ordered := version.Compare(current, limit)
	if ordered && order < 0 {
		return limit
	}
	if !ordered && limit == running { // of versions that cannot be ordered, the running one wins
		return limit
	}
	return current
}

// MinAvailable parses setting, and returns a function that maps the size of the fleet to the number of other members
// that must serve while one restarts. The setting is a number, a percentage such as "75%" (rounded up), or "" for half
// (rounded down). Only a number can keep the sole member of a fleet from restarting.
func MinAvailable(setting string) (func(members int) int, error) {
	digits, isPercentage := strings.CutSuffix(strings.TrimSpace(setting), "%")
	if digits == "" && !isPercentage {
		return func(members int) int { return members / 2 }, nil
	}

	n, err := strconv.Atoi(strings.TrimSpace(digits))
	tooHigh := isPercentage && n > 99
	if err != nil || n < 0 || tooHigh {
		return nil, fmt.Errorf(
			"%.40q is neither a number of servers, such as 3, nor a whole percentage below 100%%, such as 75%%: %w",
			setting, fs.ErrInvalid)
	}

	if !isPercentage {
		return func(int) int { return n }, nil
	}
	return func(members int) int {
		if members <= 1 {
			return 0
		}
		return (members*n + 99) / 100
	}, nil
}
