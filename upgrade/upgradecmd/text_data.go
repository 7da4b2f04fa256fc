package upgradecmd

import (
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// restoreFlag is that of rollback and put-back with which the operator chooses the copy of the data.
const restoreFlag = "restore-data"

// onMember is " on ID" in a cluster.
func onMember(s api.Status, m api.StatusMember) string {
	if alone(s) {
		return ""
	}
	return " on " + term.Clean(m.ID)
}

// mayTakeCopy reports whether m goes on with data that nobody has checked, and has their copy.
func mayTakeCopy(m api.StatusMember) bool {
	d := m.Data
	return d != nil && d.Outcome == tracking.DataUnchecked && !d.Replicated && d.CopyFor(m.Version) != nil
}

// failedForData reports whether the rollback of s has failed where a copy of the data might help.
func failedForData(s api.Status) bool {
	if !isRollback(s.Run) || s.Status != string(tracking.Failed) || strings.Contains(deref(s.FinalState), "that was restored") {
		return false
	}
	for _, m := range s.Members {
		if m.ID == deref(s.Run.FailedMember) && m.Data.CopyFor(s.Run.To) != nil && !m.Data.Replicated {
			return wasPutBack(s) || deref(s.Run.Reason) == reasons.DataNotReadable ||
				strings.Contains(deref(s.FinalState), "cannot read the data")
		}
	}
	return false
}

// dataCommands are what can be done about the data, each with what it does.
func dataCommands(v term.View, s api.Status) (next [][2]string) {
	var many []string
	for _, m := range s.Members {
		if mayTakeCopy(m) && v.Brief {
			many = append(many, term.Clean(m.ID))
		} else if mayTakeCopy(m) {
			words := []string{"put-back"}
			if self, _ := os.Executable(); m.ID == s.ObservedBy && s.ProgramPath != "" {
				if server, _ := putback.Server(self); server != s.ProgramPath {
					words = append(words, "--program", s.ProgramPath)
				}
			}
			next = append(next, [2]string{v.Hint(append(words, "--"+restoreFlag)...), "to take that copy" + onMember(s, m)})
		}
	}
	if len(many) > 0 {
		next = append(next, [2]string{v.Hint("put-back", "--"+restoreFlag), "on " + abridged(many)})
	}
	if failedForData(s) {
		next = append(next, [2]string{v.Hint("rollback", "--"+restoreFlag), "to go back with the copy of the data"})
	}
	return next
}

// dataLines say what has become of the data of members that went back, and what can be done.
func dataLines(v term.View, s api.Status) (lines []string) {
	var grave, kept []string
	for _, m := range s.Members {
		if m.Data == nil || m.Data.Outcome == "" {
			continue
		}
		text := term.Clean(m.Data.Text)
		if !alone(s) {
			text = term.Clean(m.ID) + ": " + text
		}
		if v.Brief && m.Data.Outcome == tracking.DataKept { // only the first is shown
			kept = append(kept, text)
		} else {
			grave = append(grave, text)
		}
	}
	for _, text := range firstOf(v, append(grave, kept...)) {
		lines = append(lines, term.Wrap("  "+term.Pad("data", 11)+" ", "              ", text, v.Width)...)
	}
	for _, next := range dataCommands(v, s) {
		lines = append(lines, "              "+next[1]+":  "+next[0])
	}
	return lines
}

// fileText names a copy, or what was put aside.
func fileText(f api.DataFile) string {
	return term.Clean(f.Path) + " (" + term.SizeText(f.Size) + ", last written " + term.Stamp(f.Written) + ")"
}

// dataFiles names all that is kept of the data, what was put aside first: a commit removes it.
func dataFiles(v term.View, s api.Status) (said []string) {
	if v.Brief {
		return briefDataFiles(s)
	}
	var copies []string
	for _, m := range s.Members {
		if m.Data == nil {
			continue
		}
		for _, f := range m.Data.Aside {
			said = append(said, "data that were put aside"+onMember(s, m)+", and are nowhere else: "+fileText(f))
		}
		for _, f := range m.Data.Copies {
			copies = append(copies, "the copy of the data for "+term.Clean(f.Version)+onMember(s, m)+": "+fileText(f))
		}
	}
	return append(said, copies...)
}

// dataFileLines show them in a status.
func dataFileLines(v term.View, s api.Status) (lines []string) {
	for _, text := range dataFiles(v, s) {
		lines = append(lines, term.Wrap("  "+term.Pad("kept", 11)+" ", "              ", text, v.Width)...)
	}
	return lines
}

// dataPlain is the same with one record a line.
func dataPlain(v term.View, s api.Status) (lines []string) {
	for _, m := range s.Members {
		d, who := m.Data, "member="+term.Clean(m.ID)
		if d == nil || v.Brief {
			continue
		}
		if d.Outcome != "" {
			lines = append(lines, "data "+who+" outcome="+term.Clean(d.Outcome)+" text="+term.Quote(d.Text))
		}
		for _, f := range d.Aside {
			lines = append(lines, "aside "+who+" written="+term.Stamp(f.Written)+" path="+term.Quote(f.Path))
		}
		for _, f := range d.Copies {
			lines = append(lines, "copy "+who+" version="+term.Clean(f.Version)+
				" written="+term.Stamp(f.Written)+" path="+term.Quote(f.Path))
		}
	}
	if v.Brief {
		for _, text := range briefDataFiles(s) {
			lines = append(lines, "kept "+text)
		}
	}
	for _, next := range dataCommands(v, s) {
		lines = append(lines, "next  "+next[0]+"  # "+next[1])
	}
	return lines
}

// rollbackData says what a rollback to the version to does to the data, a sentence for each member
// where there is something to say.
func rollbackData(s api.Status, to string, restore bool) (said []string) {
	for _, m := range s.Members {
		switch copy := m.Data.CopyFor(to); {
		case m.Data == nil || deref(m.Previous) != to:
		case restore && copy != nil:
			said = append(said, restoreText(onMember(s, m), *copy))
		case !restore && m.Data.PreviousUnchecked:
			said = append(said, term.Clean(to)+onMember(s, m)+
				" has an earlier version of the library, and does not check the data at its start.")
		}
	}
	return said
}

// plannedData is what a plan says of the data.
func plannedData(p api.PlanReport) []string {
	if p.Data == nil {
		return []string{p.From +
			" has an earlier version of the library: if a rollback starts it, it does not check whether it can read the data"}
	}
	return p.Data
}
