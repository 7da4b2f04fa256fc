package journal

import "slices"

// maxEnded is how many runs a journal remembers as ended.
const maxEnded = 20

// HasEnded reports whether this machine has seen the end of run.
func (j Journal) HasEnded(run string) bool { return slices.Contains(j.Ended, run) }

// NoteEnded remembers that run has ended.
func (j *Journal) NoteEnded(run string) {
	if !j.HasEnded(run) {
		j.Ended = append(slices.Clone(j.Ended[max(0, len(j.Ended)-maxEnded+1):]), run)
	}
}

// EndCommit marks the operator's last commit as finished because a new turn has begun. That commit then no longer
// applies to binaries kept from now on.
func (j *Journal) EndCommit() {
	if j.Commit != "" {
		j.NoteEnded(j.Commit)
		j.Commit = ""
	}
}
