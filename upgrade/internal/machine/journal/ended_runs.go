package journal

import "slices"

// maxEnded is how many runs a journal remembers as ended.
const maxEnded = 20

// HasEnded reports whether this machine has seen the end of run. That exposes an old run that reappears because the
// shared record was restored from a backup.
func (j Journal) HasEnded(run string) bool { return slices.Contains(j.Ended, run) }

// NoteEnded adds run to the bounded list of finished runs, so that it is recognized if a restored backup of the shared
// record brings it back.
func (j *Journal) NoteEnded(run string) {
	if j.HasEnded(run) {
		return
	}
	recent := slices.Clone(lastN(j.Ended, maxEnded-1)) // copies of j share the slice
	j.Ended = append(recent, run)
}

// EndCommit marks the operator's last commit, the command that deletes previous binaries, as finished because a new
// turn has begun. If that commit is seen again, it does not delete the binaries kept from now on.
func (j *Journal) EndCommit() {
	if j.Commit != "" {
		j.NoteEnded(j.Commit)
		j.Commit = ""
		j.CommitPending = false // the hook must not change the data while a previous binary is kept
	}
}
