package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// TakeBack ensures that this version can read the data after a failed hand-over, in which another binary used it. It
// can be repeated after an interruption at any point.
func (s *Set) TakeBack() error {
	l := s.layout()
	n, err := l.resume(s.Version, false)
	if err != nil {
		return err
	}
	const afterTrial = true
	return s.reclaim(l, n, "", afterTrial)
}

// reclaim checks data that another version, named by other, may have used since this version last ran, and records the
// outcome. If the data is unreadable and that version has just failed its trial (afterTrial), the copy is restored.
func (s *Set) reclaim(l layout, stored note, other string, afterTrial bool) (err error) {
	if other == "" {
		other = "another version"
	}
	l.releaseSpace()

	if stored.Undo.By == s.Version {
		// A rollback from this version has restored an older copy. Undo the restore if the rollback has failed, or if
		// nothing was written since.
		if afterTrial || l.untouched(stored.Undo) {
			return s.undoRestore(l, stored)
		}
	}
	if !afterTrial && stored.showsTrial(s.Version) {
		// This binary was accepted, but its process exited before cleaning up.
		stored, err = s.finishTrial(l, stored)
		if err != nil {
			return err
		}
	}

	next, err := s.reviewData(l, stored, other, afterTrial)
	if err != nil || next == stored {
		return err
	}
	if err := l.writeNote(next); err != nil { // a full disk must not keep the server from starting
		s.Logger.Warn("status will not report what happened to the data", "error", err)
	}
	return nil
}

// showsTrial reports whether n still has traces of a trial, as seen by version.
func (n note) showsTrial(version string) bool {
	judgedInRun := n.Outcome.For == version && n.Outcome.Run != ""
	return n.Undo.For == version || judgedInRun || n.Trial != ""
}

// reviewData checks the data if the version other may have changed it, and returns the state that replaces stored.
// afterTrial is set if other has just failed its trial.
func (s *Set) reviewData(l layout, stored note, other string, afterTrial bool) (note, error) {
	// A copy from before the other version ran may still await the decision whether to restore it.
	latest, found := l.latest(s.Version)
	needsConsent := latest.path == stored.Unjudged         // it is too old to restore without asking the operator
	undecided := latest.infix == copyInfix || needsConsent // a decision would have removed or renamed it
	if found && undecided {
		mayRestore := afterTrial && !needsConsent
		return s.keepOrRestore(l, latest, other, mayRestore)
	}

	// No copy awaits a decision. Drop the state of the trial, and any outcome that is meant for another version.
	next := stored.afterTrial()
	next.Unjudged = ""
	if next.Outcome.For != s.Version {
		next.Outcome = outcome{}
	}
	if !afterTrial {
		return next, nil
	}

	// The other version has failed its trial, and there is no copy from that trial to compare the data with.
	var err error
	uncopied := s.NoCopy || stored.Uncopied
	next.Outcome, err = s.checkWithoutCopy(l, next.Outcome, latest, other, uncopied)
	return next, err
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
		// The copy was not skipped. It is missing because there is no data to copy.
		return outcome{For: s.Version, State: tracking.DataKept, Text: "there are no data, and no copy was made"}, nil

	case firstCheck || uncopied:
		// The other version may have changed the data without making a copy. Only the Check hook removes that doubt.
		if result.checked {
			return checked(s.Version, other), nil
		}
		return l.unchecked(s.Version, other, ""), nil

	case recorded.State == tracking.DataUnchecked && result.checked:
		// The hook has now removed the doubt of the earlier outcome.
		return checked(s.Version, other), nil
	}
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

// keepOrRestore decides after a rollback what to do with data that the version other has used. It keeps the data if
// this version can read it or it equals the copy k. Otherwise it restores k, or returns an error if that is unsafe or
// mayRestore is false. The returned note holds the outcome.
func (s *Set) keepOrRestore(l layout, k keptCopy, other string, mayRestore bool) (note, error) {
	result, err := s.judge(l, k.path)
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
	if l.Replicated && l.looksLikeRaft() {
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
	since := l.measure(k.path).written.Format(time.RFC3339)
	state, err := l.completeMove(plan)
	if err != nil {
		return state, err
	}

	s.Logger.Warn("restored the data as this version left them: later writes are only in that file",
		"since", since, "because", unreadable, "file", cmp.Or(state.Outcome.Path, "none: the data were missing"))
	return state, nil
}

// A verdict is the result of checking whether this version can use the data.
type verdict struct {
	same                    bool  // the data equals the copy; the targets of links are not compared
	checked                 bool  // Check has accepted the data
	sameFormat, otherFormat bool  // how the data's Format compares with the copy's, if known
	bad                     error // why the data cannot be read; wraps ErrUnreadable
}

// judge determines whether this version can read the closed data, using the application's hooks and the copy at the
// given path, which may be "". An error means that the check itself failed, and implies nothing about the data.
func (s *Set) judge(l layout, copy string) (verdict, error) {
	if copy == "" {
		if !exists(l.path) {
			return verdict{}, nil // there is nothing to read, and no copy shows that there should be
		}
		return s.askCheckHook(l, verdict{})
	}

	result := verdict{same: l.same(l.path, copy)}
	sharesFiles := len(l.outwardLinks(copy)) > 0 // both link to files that were not copied, and may have changed
	switch {
	case result.same && !sharesFiles:
		return result, nil
	case !exists(l.path):
		return verdict{bad: fmt.Errorf("%w: they are missing", ErrUnreadable)}, nil
	case l.measure(l.path).size == 0 && l.measure(copy).size > 0:
		return verdict{bad: fmt.Errorf("%w: they are empty", ErrUnreadable)}, nil
	}

	result, err := s.askCheckHook(l, result)
	if err != nil || result.bad != nil {
		return result, err
	}

	result = s.askFormatHook(l, copy, result)
	if sharesFiles { // an equal format then proves nothing
		result.sameFormat = false
	}
	return result, nil
}

// askCheckHook returns result with the answer of the application's Check hook, if it has one, about the data. An error
// means that the hook itself has failed.
func (s *Set) askCheckHook(l layout, result verdict) (verdict, error) {
	if s.Check == nil {
		return result, nil
	}

	err := s.Check(l.Path)
	switch {
	case err == nil:
		result.checked = true
	case errors.Is(err, ErrUnreadable):
		result.bad = err
	case errors.Is(err, fs.ErrNotExist): // one of the data's files is missing
		result.bad = fmt.Errorf("%w: %w", ErrUnreadable, err)
	default:
		return result, fmt.Errorf("check them: %w", err)
	}
	return result, nil
}

// askFormatHook returns result with how the formats of the data and of the copy at the given path compare, if the
// application has a Format hook. Another format makes the data unreadable, unless Check has accepted it.
func (s *Set) askFormatHook(l layout, copy string, result verdict) verdict {
	if s.Format == nil {
		return result
	}
	if result.same {
		return result // equal files have nothing to compare
	}

	copyFormat, dataFormat, err := s.formats(l, copy)
	switch {
	case err != nil: // the format then counts as unknown
		s.Logger.Warn("cannot determine the format of the data", "error", err)
	case dataFormat == copyFormat:
		result.sameFormat = true
	case result.checked:
		result.otherFormat = true
	default:
		result.bad = fmt.Errorf("%w: they have format %s, but this version left them in format %s",
			ErrUnreadable, dataFormat, copyFormat)
	}
	return result
}

// formats returns the data format that the application's Format hook reports for the copy (then) and for the current
// data (now). A difference means that the data was migrated since the copy was made.
func (s *Set) formats(l layout, copy string) (then, now string, err error) {
	l.preservingTimes(copy, func() { then, err = s.Format(copy) })
	if err == nil {
		now, err = s.Format(l.Path)
	}
	return then, now, err
}

// looksLikeRaft reports whether any file of the data is named like a raft store. Restoring such data would lose
// acknowledged raft state. A cluster member may also have purely local data, which is restored after a trial as usual.
func (l layout) looksLikeRaft() bool {
	found := false
	_ = l.walk(l.path, func(rest string, _ fs.FileInfo) error {
		if isRaftName(filepath.Base(l.path + rest)) {
			found = true
		}
		return nil
	})
	return found
}

// isRaftName reports whether a file name is typical of a raft store.
func isRaftName(name string) bool {
	if isEtcdLog, _ := filepath.Match("????????????????-????????????????.wal", name); isEtcdLog {
		return true
	}

	notLetter := func(r rune) bool { return r < 'a' || r > 'z' }
	words := strings.FieldsFunc(strings.ToLower(name), notLetter)
	return slices.ContainsFunc(words, func(word string) bool {
		return strings.HasPrefix(word, "raft") || word == "snapshots"
	})
}
