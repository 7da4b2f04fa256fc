package oldproc

import (
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/barrier"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/oldfile"
)

const (
	watchInterval = 250 * time.Millisecond
	fleetInterval = 2 * time.Second // each poll costs a database query
	countInterval = 2 * time.Second // in a fleet, each new count costs a write to the record
)

// watch asks this old process to exit once its version is outdated or rolled back, or too many newer old processes
// exist. ownDigest identifies its binary.
func (h *handOver) watch(ownDigest archive.Digest) {
	ownVersion := h.Started.Identity.Version
	installedAtHandOver := h.Started.Journal.Now().New
	wereTooMany := false
	for wait.For(h.stopCtx, watchInterval) == nil {
		// The journal on disk shows what the successors have installed.
		onDisk, err := journal.Load(h.Started.Program)
		if err == nil && !h.journalMayBeStale(onDisk.New, installedAtHandOver) {
			if why := whyObsolete(onDisk, ownDigest, ownVersion); why != nil {
				h.requestStop(why)
			}
		}

		// A barrier file may also bar this version from the data.
		if why := h.Started.Barrier().Check(ownVersion, ownDigest, barrier.NoWayBack); why != nil {
			h.requestStop(why)
		}

		// Require two polls in a row, since a process without work is briefly listed as an old one.
		limit := h.limit()
		tooMany := limit > 0 && h.countNewer() >= limit
		if tooMany && wereTooMany {
			h.requestStop(fmt.Errorf("there were more old processes than HandOverConfig.MaxOld (%d)", limit))
		}
		wereTooMany = tooMany
	}
}

// journalMayBeStale reports whether the journal may predate a manual installation. A rolling restart does not update
// the journal, so after such a restart it counts only once it names another installed binary than at the hand-over.
func (h *handOver) journalMayBeStale(installedNow, installedAtHandOver archive.Digest) bool {
	return h.entry.Restart != "" && installedNow == installedAtHandOver
}

// limit returns how many old processes may keep finishing their work after hand-overs. It returns 0, for no limit,
// until the successor has taken over permanently.
func (h *handOver) limit() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.terms.Limit
}

// countNewer counts the processes that were replaced after this one, and are still finishing their work. If there are
// too many, this process exits.
func (h *handOver) countNewer() (n int) {
	for _, e := range oldfile.List(h.Started.Program, h.Started.Barrier().Dir) {
		if e.Alive && e.State == api.OldFinishing && e.Order > h.entry.Order {
			n++
		}
	}
	return n
}

// whyObsolete returns why an old process with the given binary and version must exit, according to its successors'
// journal j. It returns nil if the process may continue.
func whyObsolete(j journal.Journal, ownDigest archive.Digest, ownVersion string) error {
	if dataMigratedByOther(&j, ownDigest) {
		return errors.New("its version cannot use the data any more")
	}

	otherConfirmed := j.Phase == journal.PhaseRunning && j.Confirmed && j.New != ownDigest
	if otherConfirmed && installedByRollbackFrom(&j, ownVersion) {
		return errors.New("its version was rolled back")
	}
	return nil
}

// dataMigratedByOther reports whether j shows that a binary other than ownDigest has made an irreversible change to the
// data. That may be the binary of the latest turn, or the one that has replaced the rollback target.
func dataMigratedByOther(j *journal.Journal, ownDigest archive.Digest) bool {
	target := j.Target()
	migrated := j.Migrated() && j.New != ownDigest
	rollbackForbidden := target != nil && target.Shut && target.New != ownDigest
	return migrated || rollbackForbidden
}

// installedByRollbackFrom reports whether the binary that j has installed is a rollback from ownVersion, which means
// that its version is older. If the versions cannot be compared, the kind of the journal's turn decides.
func installedByRollbackFrom(j *journal.Journal, ownVersion string) bool {
	order, ordered := version.Compare(ownVersion, j.NewVersion)
	if !ordered {
		return j.IsRollback()
	}
	return order > 0
}

// watchFleet polls the fleet's record, and asks this old process to exit once its version is too old for the shared
// data.
func (h *handOver) watchFleet() {
	for wait.For(h.stopCtx, fleetInterval) == nil {
		v, err := h.Fleet.ReadRun(h.stopCtx)
		v.Local.Version = h.Started.Identity.Version
		if err == nil && v.Outdated() != "" {
			closed := func() bool { return true }
			h.Started.Gate.Closed.Store(&closed)
			h.requestStop(errors.New("its version cannot use the shared data any more"))
		}
	}
}
