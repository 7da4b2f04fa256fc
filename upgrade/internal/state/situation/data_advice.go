package situation

import (
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A dataVerdict says what the members' data mean for a rollback to one version.
type dataVerdict struct {
	unreadable bool // the version is known to refuse the data of a member
	unvouched  bool // no hook confirms that it can read the database of a member

	// copied is the time of the oldest copy that a rollback with --restore-data would restore. It is zero if a member
	// has no such copy.
	copied time.Time
}

// judgeData returns the verdict for a rollback to version, on the members that would roll back.
func judgeData(s *api.Status, version string) dataVerdict {
	var verdict dataVerdict
	var copies []time.Time
	allHaveCopies := !Working(s) // during a run, it is not known yet which copy to use

	for _, member := range s.Members {
		if member.Version == version || Excluded(s, &member) {
			continue
		}

		if obstacle := member.DataObstacle; obstacle != nil && obstacle.Version == version {
			verdict.unvouched = verdict.unvouched || obstacle.Unvouched
			verdict.unreadable = verdict.unreadable || !obstacle.Unvouched
		}

		// A copy cannot be restored for replicated data, or after an irreversible migration.
		dataCopy := member.Data.CopyFor(version)
		if dataCopy == nil || member.Data.Replicated || member.NoWayBack {
			allHaveCopies = false
			continue
		}
		copies = append(copies, dataCopy.Written)
	}

	if allHaveCopies && len(copies) > 0 {
		verdict.copied = slices.MinFunc(copies, time.Time.Compare)
	}
	return verdict
}

// restorable reports whether a rollback could restore the copies of the data.
func (v dataVerdict) restorable() bool { return !v.copied.IsZero() }

// withCopy returns rollback, a step that leaves the data as they are, changed to restore their copies.
func (v dataVerdict) withCopy(rollback Step) Step {
	text := rollback.Text + " with the copy of the data; writes since " + formatTime(v.copied) + " are set aside"
	return step(text, append(slices.Clone(rollback.Command), "--restore-data")...)
}

// addRollback adds rollback, a step that restores version, in the forms that the members and their data permit.
func (p *plan) addRollback(version string, rollback Step) {
	data := judgeData(&p.Status, version)

	// The rest of a rollback treats the data as its beginning did.
	continuesRestore := IsRollback(p.Run) && p.Run.RestoreData && p.Run.To == version
	if data.restorable() && (data.unreadable || data.unvouched || continuesRestore) {
		restore := data.withCopy(rollback)
		p.add(restore.Text, restore.Command...)
		if data.unreadable || continuesRestore {
			return
		}
	}

	if slices.Contains(RollbackOf(&p.Status).FailedBefore, version) {
		rollback.Text += ", although it has failed before"
		rollback.Command = append(rollback.Command, "--skip-check", failedBefore)
	}
	if data.unvouched {
		rollback.Text += ", if you know that it can read the data"
		if !slices.Contains(rollback.Command, api.CheckDataReadable) {
			rollback.Command = append(rollback.Command, "--skip-check", api.CheckDataReadable)
		}
	}
	p.add(rollback.Text, rollback.Command...)
}

// CanRestoreCopy reports whether m has rolled back without checking that the old version can read its data, and has a
// pre-upgrade copy of unreplicated data. The status then suggests restoring that copy.
func CanRestoreCopy(m api.StatusMember) bool {
	data := m.Data
	if data == nil || data.Replicated {
		return false
	}
	return data.Outcome == tracking.DataUnchecked && data.CopyFor(m.Version) != nil
}

// SetAsideText returns the clause that a rollback has set writes aside, or "" if it has not. It names no path.
func SetAsideText(data *tracking.DataOutcome) string {
	if !data.SetAside && data.Outcome != tracking.DataReplaced {
		return ""
	}
	return "a copy of the data was restored, and later writes were set aside"
}
