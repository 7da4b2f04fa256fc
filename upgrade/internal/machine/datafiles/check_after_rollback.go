package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
)

// unknownVersion stands in messages for the version that has used the data, if its name is not known.
const unknownVersion = "another version"

// TakeBack ensures that this version can read the data after a failed hand-over, in which another binary used it. It
// can be repeated after an interruption at any point.
func (s *Set) TakeBack() error {
	l := s.layout()
	n, err := l.resume(s.Version, false)
	if err != nil {
		return err
	}
	return s.reclaim(l, n, Start{PutBackFrom: unknownVersion})
}

// reclaim checks data that another version may have used since this version last ran, and records the outcome. If that
// version has just failed its trial, and the data is unreadable or nothing vouches for it, the copy is restored.
func (s *Set) reclaim(l layout, stored note, start Start) (err error) {
	afterTrial := start.PutBackFrom != ""
	l.releaseSpace()

	if s.shouldUndoRestore(l, stored.Undo, afterTrial) {
		// A rollback from this version has restored an older copy, but this version is back and needs its own data.
		return s.undoRestore(l, stored)
	}
	if !afterTrial && stored.showsTrial(s.Version) {
		// The note still shows this binary's own trial: it was accepted, but its process exited before cleaning up.
		stored, err = s.finishTrial(l, stored)
		if err != nil {
			return err
		}
	}

	next, err := s.reviewData(l, stored, start)
	if err != nil {
		return err
	}
	if start.Refused && next.Outcome.State != tracking.DataReplaced {
		next.Outcome = refused(s.Version, start.PutBackFrom)
	}
	if next == stored {
		return nil
	}
	if err := l.writeNote(next); err != nil { // a full disk must not keep the server from starting
		s.Logger.Warn("status will not report what happened to the data", "error", err)
	}
	return nil
}

// shouldUndoRestore reports whether a rollback from this version has restored an older copy, and that must be undone:
// either the rollback has failed, or nothing was written since.
func (s *Set) shouldUndoRestore(l layout, restore undo, rollbackFailed bool) bool {
	if restore.By != s.Version {
		return false
	}
	return rollbackFailed || l.untouched(restore)
}

// showsTrial reports whether n still has traces of a trial, as seen by version.
func (n note) showsTrial(version string) bool {
	judgedInRun := n.Outcome.For == version && n.Outcome.Run != ""
	return n.Undo.For == version || judgedInRun || n.Trial != ""
}

// reviewData checks the data if another version may have changed it, and returns the state that replaces stored.
func (s *Set) reviewData(l layout, stored note, start Start) (note, error) {
	afterTrial := start.PutBackFrom != ""
	latest, found := l.latest(s.Version)

	// The note marks a copy as Unjudged if the copy is too old to restore without asking the operator.
	needsConsent := latest.path == stored.Unjudged

	// The decision whether to restore a copy removes or renames it, so a copy with its original name is undecided.
	undecided := latest.infix == copyInfix || needsConsent
	if found && undecided {
		mayRestore := afterTrial && !needsConsent
		return s.keepOrRestore(l, latest, start, mayRestore)
	}

	next := stored.withoutPendingDecision(s.Version)
	if !afterTrial {
		return next, nil // no copy awaits a decision, and no failed trial calls for a check
	}

	// The other version has failed its trial, and there is no copy from that trial to compare the data with.
	var err error
	uncopied := s.NoCopy || stored.Uncopied
	next.Outcome, err = s.checkWithoutCopy(l, next.Outcome, latest, start.PutBackFrom, uncopied)
	return next, err
}

// withoutPendingDecision returns n as it is stored once no copy awaits a decision. That drops the state of the trial,
// and any outcome that is not meant for the given version.
func (n note) withoutPendingDecision(version string) note {
	next := n.afterTrial()
	next.Unjudged = ""
	if next.Outcome.For != version {
		next.Outcome = outcome{}
	}
	return next
}

// checkWithoutCopy checks the data after the version other has failed a trial for which there is no copy. recorded is
// the outcome of an earlier check, or zero, and the result replaces it. older is an earlier copy, if any. uncopied is
// set if the trial knowingly ran without a copy.
func (s *Set) checkWithoutCopy(
	l layout, recorded outcome, older keptCopy, other string, uncopied bool,
) (outcome, error) {
	result, err := s.judge(l, "")
	if result.bad != nil && recorded.Unreadable { // an earlier start has already decided to use the unreadable data
		return recorded, nil
	}
	if why := cmp.Or(err, result.bad); why != nil {
		return recorded, s.refuseWithoutCopy(l, recorded, older, other, why)
	}

	firstCheck := recorded == outcome{}
	switch {
	case firstCheck && !uncopied && !exists(l.path):
		// The trial did not skip the copy. There was simply no data to copy.
		return outcome{For: s.Version, State: tracking.DataKept, Text: "there are no data, and no copy was made"}, nil

	case firstCheck || uncopied:
		// No earlier outcome covers what the other version may have changed. Only the Check hook removes that doubt.
		if result.checked {
			return checked(s.Version, other), nil
		}
		return l.unchecked(s.Version, other, ""), nil

	case recorded.State == tracking.DataUnchecked && result.checked:
		// The hook has now removed the doubt of the earlier outcome.
		return checked(s.Version, other), nil
	}

	// An earlier check has recorded an outcome, and this check has added nothing to it.
	return recorded, nil
}

// refuseWithoutCopy returns the error that refuses a start on the data that the version other has used. why is the
// cause. The remedy depends on recorded, the outcome so far, and on whether there is an older copy.
func (s *Set) refuseWithoutCopy(l layout, recorded outcome, older keptCopy, other string, why error) error {
	// If the data is itself a restored copy, the data that it replaced is at recorded.Path.
	wasRestored := recorded.State == tracking.DataReplaced
	switch {
	case wasRestored && recorded.By != "": // an operator has rolled back from the version recorded.By
		remedy := "they are a copy that was restored; to return to the data of " + recorded.By + " in " +
			recorded.Path + ": upgrade put-back --restore-data --to " + recorded.By
		return l.refuse(note{Outcome: recorded}, why, remedy)

	case wasRestored:
		remedy := "they are a copy that was restored; replace them with a backup, or with the previous data: " +
			recorded.Path
		return l.refuse(note{Outcome: recorded}, why, remedy)

	case older.path != "":
		// Unjudged marks the copy as one that is restored only with the operator's consent.
		state := note{Outcome: l.unchecked(s.Version, other, older.path), Unjudged: older.path}
		return l.refuseWithCopy(state, why)
	}

	const remedy = "there is no copy of the data; restore a backup, or roll back to the version that wrote them: " +
		"upgrade put-back --to VERSION"
	return l.refuse(note{Outcome: l.unchecked(s.Version, other, "")}, why, remedy)
}

// refuse returns the error with which this version refuses to start on the data, and stores it in the state file, from
// which the put-back command reports it.
func (l layout) refuse(n note, why error, remedy string) error {
	err := fmt.Errorf("the data in %s: %w; %s", l.path, why, remedy)
	n.Refused = err.Error()
	_ = l.writeNote(n) // the error is also logged
	return err
}

// refuseWithCopy records and returns the error with which this version refuses to start on the data, advising the
// operator to restore the copy named in n.Outcome.
func (l layout) refuseWithCopy(n note, why error) error {
	path := n.Outcome.Path
	remedy := fmt.Sprintf("the copy from %s is %s; to restore it and move the current data aside: "+
		"upgrade put-back --restore-data", formatUTC(l.measure(path).written), path)
	return l.refuse(n, why, remedy)
}

// keepOrRestore decides after a rollback what to do with data that another version has used. It keeps the data if a
// hook vouches for it or it equals the copy k. Otherwise it restores k, or returns an error if that is unsafe or
// mayRestore is false. The returned note holds the outcome.
func (s *Set) keepOrRestore(l layout, k keptCopy, start Start, mayRestore bool) (note, error) {
	other := cmp.Or(start.PutBackFrom, unknownVersion)
	result, err := s.judge(l, k.path)
	if result.undecided() {
		switch {
		case result.sameFormat || start.Vouched:
			result.checked = true
		case !s.needsVouching(l, start, mayRestore):
		case mayRestore:
			result.bad = fmt.Errorf("%s has changed them, and %w", other, errUnvouched)
		default:
			result.bad = fmt.Errorf("%s has changed them, and %w; if it can, remove the copy", other, errUnvouched)
		}
	}

	needsRestore := result.bad != nil && !result.same
	forbidden := needsRestore && !mayRestore
	if err != nil || forbidden {
		state := note{Outcome: l.unchecked(s.Version, other, k.path)}
		if !mayRestore {
			state.Unjudged = k.path
		}
		return state, l.refuseWithCopy(state, cmp.Or(err, result.bad))
	}

	if needsRestore {
		return s.restoreAfterTrial(l, k, result.bad)
	}
	kept, err := s.keepData(l, k, other, result)
	return note{Outcome: kept}, err
}

var errUnvouched = errors.New("no hook confirms that this version can read them")

// needsVouching reports whether this version must not use changed data for which no hook vouches. mayRestore is set if
// the other version has just failed its trial, so that the copy is recent.
func (s *Set) needsVouching(l layout, start Start, mayRestore bool) bool {
	order, ordered := version.Compare(start.PutBackFrom, s.Version)
	switch {
	case ordered && order < 0:
		return false // a rollback has failed, and this version has read the data of the older one before
	case start.Baked:
		return false // the copy is old, and the other version has found nothing against its rollback
	case s.holdsRaftState(l):
		return false // no copy may be restored
	}
	return mayRestore || start.Strict
}

// holdsRaftState reports whether restoring a copy would lose acknowledged raft state. No store of raft is detected.
func (s *Set) holdsRaftState(l layout) bool { return !s.detected && l.Replicated && l.looksLikeRaft() }

// keepData continues with the data that another version, named by other, has used, and returns the outcome. It removes
// the copy k if result, the verdict on the data, shows that the copy is redundant.
func (s *Set) keepData(l layout, k keptCopy, other string, result verdict) (outcome, error) {
	if result.same { // restoring the copy would change nothing
		report := l.unchanged(s.Version, l.path, result)
		if result.bad != nil {
			s.Logger.Warn("starting with data that Check refuses", "result", report.Text, "error", result.bad)
		}
		return report, remove(k.path)
	}

	if result.checked { // the data is readable, and may hold acknowledged writes
		if result.otherFormat { // the copy is the last one in this version's format, so preserve it
			_, err := l.addDate(k)
			return checked(s.Version, other), err
		}
		return checked(s.Version, other), remove(k.path)
	}

	// The data is unchecked. Preserve the copy under a timestamped name, so that the operator can still restore it.
	dated, err := l.addDate(k)
	report := l.unchecked(s.Version, other, dated)
	if err != nil {
		return report, err
	}
	s.Logger.Warn("continuing with data that another version has changed; "+
		"this version has no Check to verify that it can read them",
		"changed_by", other, "copy_from_before", dated, "to_restore_it", "upgrade put-back --restore-data")
	return report, nil
}

// restoreAfterTrial replaces the data with the copy k, unless that is unsafe or useless. unreadable is the reason why
// this version cannot use the data. The returned note holds the outcome.
func (s *Set) restoreAfterTrial(l layout, k keptCopy, unreadable error) (note, error) {
	if s.holdsRaftState(l) {
		return note{}, fmt.Errorf("the data in %s: %w; the copy is not restored: "+
			"this member would lose acknowledged raft state; "+
			"remove the member from the cluster, and let it join again with an empty directory", l.path, unreadable)
	}

	var copyErr error
	if s.Check != nil {
		l.preservingTimes(k.path, func() { copyErr = s.Check(k.path) })
	}
	if copyErr != nil {
		return note{}, fmt.Errorf("neither the data in %s nor the copy of them in %s can be read: "+
			"%w; %w%s; restore a backup to %[1]s, move the copy away, and start the server again",
			l.path, k.path, unreadable, copyErr, l.uncopied(k.path))
	}

	plan := note{Move: move{Out: l.asidePath(), In: k.path}}
	plan.Outcome = l.replaced(outcome{For: s.Version}, plan.Move)
	if errors.Is(unreadable, errUnvouched) {
		plan.Outcome.Text += "; no hook confirms that " + s.Version + " can read those"
	}
	since := l.measure(k.path).written.Format(time.RFC3339)
	state, err := l.completeMove(plan)
	if err != nil {
		return state, err
	}

	s.Logger.Warn("restored the data as this version left them: later writes are only in that file",
		"since", since, "because", unreadable, "file", cmp.Or(state.Outcome.Path, "none: the data were missing"))
	return state, nil
}

// judgeRollback checks that this version, as the target of a rollback, may open the data, and returns the state to
// store, which tells the operator whether the data is unchanged, readable or unchecked.
func (s *Set) judgeRollback(l layout, n note, start Start) (note, error) {
	latest, _ := l.latest(s.Version)
	if n.Outcome.For == s.Version && n.Outcome.Run == start.Run {
		// An earlier start has checked the data, and may have written to it since.
		return n, nil
	}

	result, err := s.judge(l, latest.path)
	if err != nil {
		return n, fmt.Errorf("the data in %s: %w", l.path, err)
	}

	var report outcome
	switch {
	case result.bad != nil:
		return note{}, result.bad
	case result.same:
		report = l.unchanged(s.Version, l.path, result)
	case result.checked || result.sameFormat || start.Vouched:
		report = checked(s.Version, start.UpgradedFrom)
	default:
		// Date the copy first, so that the outcome has its permanent path.
		dated, err := l.addDate(latest)
		if err != nil {
			return note{}, err
		}
		report = l.unchecked(s.Version, start.UpgradedFrom, dated)
		report.By = start.UpgradedFrom
	}
	report.Run = start.Run
	return note{Outcome: report}, nil
}
