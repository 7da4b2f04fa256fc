package upgradecmd

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// lastLines is how many lines of the transcript a status shows.
const lastLines = 6

// statusText is what `status` prints.
func statusText(v term.View, s api.Status) []string {
	if v.Plain {
		return append(statusPlain(v, s), feedPlain(v, s)...)
	}
	if v.Brief {
		return append(briefStatus(v, s), migrationLines(v, s)...)
	}
	lines := append(runText(v, s), migrationLines(v, s)...)
	if more := append(bakeLines(v, s), feedLines(v, s.Feed)...); len(more) > 0 && s.Status != string(tracking.Working) {
		lines = append(append(lines, ""), more...)
	}
	return lines
}

// runText is the part of the status that is about the run and the members.
func runText(v term.View, s api.Status) []string {
	if s.Run == nil || idle(s) && goesBack(s) == nil {
		lines := append([]string{"No upgrade is staged or running. " + runningText(s) + "."}, idleTable(v, s)...)
		return slices.Concat(lines, memberNotes(v, s), driftLines(v, s), idleEnd(v, s),
			dataLines(v, s), dataFileLines(v, s), staleLines(v, s))
	}
	lines := slices.Concat(runHead(v, s), staleLines(v, s), wavesLines(v, s), countLines(v, s))
	if members := memberLines(v, s, 0); len(members) > 0 {
		lines = append(append(lines, ""), members...)
	}
	lines = slices.Concat(lines, memberNotes(v, s), awayLines(v, s), hangLines(v, s))
	if staged(s) {
		lines = append(lines, driftLines(v, s)...)
	}
	lines = append(lines, cancelLines(v, s)...)
	lines = append(lines, waitingLines(v, s)...)
	lines = append(lines, pausedLines(v, s)...)
	lines = append(lines, goesBackLines(v, s)...)
	if log := untold(s); len(log) > 0 && len(hanging(v, s)) == 0 {
		lines = append(lines, "")
		first := "Last lines  "
		for _, l := range log[max(0, len(log)-lastLines):] {
			lines = append(lines, lineText(v, first, l)...)
			first = "            "
		}
	}
	return slices.Concat(lines, statusEnd(v, s), dataLines(v, s), dataFileLines(v, s))
}

// runHead says which run it is, and how far.
func runHead(v term.View, s api.Status) []string {
	head := title(s)
	if of := deref(s.Run.RollbackOf); of != "" {
		head += " of " + term.ShortRun(of)
	}
	lines := term.Flow(head+"   run "+term.ShortRun(s.Run.ID)+"   "+howFar(v, s), v.Width)
	return append(lines, term.Wrap("", "  ", originText(s), v.Width)...)
}

// idleTable lists the members of a large status without a run: its first sentence only counts them.
func idleTable(v term.View, s api.Status) []string {
	if !large(s) {
		return nil
	}
	var t term.Table
	t.Add("MEMBER", "ROLE", "VERSION", "STATE", "ZONE")
	for _, m := range s.Members {
		t.Add(term.Clean(m.ID), term.Clean(m.Role), versionOf(m), stateWord(s, m), term.Clean(m.Zone))
	}
	return slices.Concat(countLines(v, s), []string{""}, t.Lines())
}

// idleEnd says what there is to do without a run.
func idleEnd(v term.View, s api.Status) (lines []string) {
	if halted(s) {
		lines = waitingLines(v, s)
	}
	if kept := keptPhrase(s); kept != "" && (may(s, "rollback") || may(s, "commit")) {
		lines = append(lines, "Not committed: "+kept+".")
		if len(down(s)) == 0 || large(s) && s.Fleet != nil { // else both would be refused
			lines = append(append(lines, amissLines(v, s, "")...), settleLines(v, s, "")...)
		}
	} else if len(down(s)) == 0 {
		lines = append(lines, amissLines(v, s, "")...)
	}
	return lines
}

// memberNotes say why a member does not answer, who is on trial, and whose certificate runs out soon.
func memberNotes(v term.View, s api.Status) []string {
	var lines []string
	say := func(m api.StatusMember, text string) {
		id := term.Clean(m.ID)
		if alone(s) {
			id = "the server"
		}
		lines = append(lines, term.Wrap(id+": ", "  ", text, v.Width)...)
	}
	for _, m := range s.Members {
		switch away := !m.Healthy && !givenUp(s, m); {
		case away && overdue(v, s, m): // awayLines tell that
		case away && m.Silent != "":
			say(m, term.Clean(m.Silent)+".")
		case m.OnTrial:
			say(m, v.Yellow("is "+stillOnTrial))
		case m.Certificate != nil && m.Certificate.Before(v.Now):
			say(m, v.Yellow("its certificate expired on "+expiryText(*m.Certificate)+". Renew it."))
		case m.Certificate != nil:
			say(m, v.Yellow("its certificate expires on "+expiryText(*m.Certificate)+". Renew it before that."))
		}
	}
	return lines
}

// cancelLines say what a run waits for that is being cancelled.
func cancelLines(v term.View, s api.Status) []string {
	if s.Run == nil || s.Status != string(tracking.Working) || !cancelling(s) || goesBack(s) != nil {
		return nil
	}
	text := "The " + called(s.Run) + " is being cancelled."
	if busy := inFlightIDs(s); len(busy) > 0 && !alone(s) {
		text += " It ends when " + sentenceOf(s, cleaned(busy)) + verb(busy, " is done.", " are done.")
	}
	return term.Wrap("", "  ", term.Clean(text), v.Width)
}

// untold are the lines of the transcript but those that the end of a status tells.
func untold(s api.Status) []tracking.Line {
	if !ended(s) {
		return s.Transcript.Lines
	}
	return slices.DeleteFunc(slices.Clone(s.Transcript.Lines), func(l tracking.Line) bool {
		return l.Type == "run.failed" || l.Type == "run.finished" || l.Type == "member.data" || l.Type == "member.put-back" && wasPutBack(s)
	})
}

// idle reports whether nothing is staged or running. There may have been a run
// that was removed; what the members still know of it is history.
func idle(s api.Status) bool { return s.Status == "" || s.Status == "none" }

// statusEnd is the last part of a status: how it ended, or what to type next.
func statusEnd(v term.View, s api.Status) []string {
	if halted(s) {
		return []string{"Go on:  " + v.Hint("resume")}
	}
	switch tracking.Status(s.Status) {
	case tracking.Staged:
		if x := expired(s); x != nil {
			return []string{v.Yellow("It expired on " + expiryText(*x) + ": no server starts it any more."), "Remove it: " + v.Hint("unstage")}
		}
		if who, why := refusing(s); who != "" {
			text := namesOf(s, []string{who}, "") + " does not take it any more (" + why + "): no upgrade begins with it."
			return []string{v.Yellow(text), "Remove it: " + v.Hint("unstage")}
		}
		// A start that was refused leaves no trace in the record. check finds the same fault, by a trial start too.
		return []string{"Check it:      " + v.Hint("check"), "If it passes:  " + v.Hint("start"), "Remove it:     " + v.Hint("unstage")}
	case tracking.Staging, tracking.Working:
		if len(hanging(v, s)) > 0 || migration(s) != "" {
			return []string{"Watch it:     " + v.Hint("status", "--watch")}
		}
		lines := []string{"Watch it:  " + v.Hint("status", "--watch")}
		if mayCancelBack(s) {
			lines = append(lines, "Go back:   "+v.Hint("rollback", "--now"))
		}
		return lines
	case tracking.Finished, tracking.Failed:
		return append([]string{""}, stateText(v, s)...)
	}
	return nil
}

// mayCancelBack reports whether the upgrade that works can be taken back at once.
func mayCancelBack(s api.Status) bool {
	return s.Status == string(tracking.Working) && !cancelling(s) && mayGoBackNow(s) && goesBack(s) == nil && deref(s.Run.BackTo) != ""
}

// refusing is the first member that refuses what is staged, as after its key was taken out,
// and why.
func refusing(s api.Status) (who, why string) {
	for _, m := range s.Members {
		reason := deref(m.Reason)
		if reason != "" && api.RefuseArchive(&archive.Error{Reason: reason}).Kind == api.Untrusted {
			return term.Clean(m.ID), term.Clean(reason)
		}
	}
	return "", ""
}

// expired is since when no run begins with the archive of s; nil if one does.
func expired(s api.Status) *time.Time {
	if s.Run == nil || s.Run.Expires == nil || s.ObservedAt.Before(*s.Run.Expires) {
		return nil
	}
	return s.Run.Expires
}

// originText says whose run of what it is.
func originText(s api.Status) string {
	run := s.Run
	var parts []string
	if who := notedText(run.StartedBy, run.Note); who != "" {
		parts = append(parts, who)
	}
	if run.Plan != "" {
		parts = append(parts, "plan "+term.Clean(run.Plan))
	}
	if run.Archive != "" {
		parts = append(parts, "archive "+term.ShortDigest(run.Archive, 6, 4)+" "+signedText(run.SignedBy, run.Unsigned))
	}
	if len(run.Overrides) > 0 {
		parts = append(parts, "without the checks "+term.Clean(strings.Join(run.Overrides, ", ")))
	}
	if run.AllowOutage {
		parts = append(parts, "with an outage while members restart")
	}
	if len(run.Forgotten) > 0 {
		parts = append(parts, "without "+namesOf(s, cleaned(run.Forgotten), ", "))
	}
	if failed := deref(run.RetryOf); failed != "" {
		parts = append(parts, "goes on after "+term.ShortRun(failed))
	}
	return strings.Join(parts, ", ")
}

func signedText(by []string, unsigned bool) string {
	if unsigned || len(by) == 0 {
		return "NOT signed"
	}
	return "signed by " + term.Clean(strings.Join(by, ", "))
}

// runningText says which versions run where, and who does not answer.
func runningText(s api.Status) string {
	if gone := down(s); len(gone) > 0 {
		away, all := namesOf(s, gone, " ")+verb(gone, " does not answer", " do not answer"), s
		s.Members = slices.DeleteFunc(slices.Clone(s.Members), func(m api.StatusMember) bool { return !m.Healthy })
		if len(s.Members) == 0 {
			return away
		}
		return whereRuns(all, s.Members) + "; " + away
	}
	if alone(s) {
		text := product(s)
		for _, m := range s.Members {
			text += " " + term.Clean(m.Version)
		}
		return text + " runs"
	}
	return whereRuns(s, s.Members)
}

// whereRuns says what some members of s run.
func whereRuns(s api.Status, members []api.StatusMember) string {
	groups := map[string][]string{}
	var order []string
	for _, m := range members {
		version := versionOf(m)
		if groups[version] == nil {
			order = append(order, version)
		}
		groups[version] = append(groups[version], term.Clean(m.ID))
	}
	sort.Strings(order)
	parts := make([]string, 0, len(order))
	for _, version := range order {
		parts = append(parts, term.Clean(version)+" on "+countOf(s, groups[version]))
	}
	return product(s) + " " + partsOf(s, parts, ", ")
}

func staleLines(v term.View, s api.Status) []string {
	if !s.Stale {
		return nil
	}
	return []string{v.Yellow("as of " + v.Clock(s.ObservedAt) + ", from " + term.Clean(s.ObservedBy) + "'s own copy: the cluster did not answer")}
}

// lineText is one line of the transcript as people read it; a long one goes on
// below itself.
func lineText(v term.View, first string, l tracking.Line) []string {
	member := term.Clean(l.Member)
	if member == "" {
		member = "--"
	} else if v.Brief {
		member = shortID(member)
	}
	word, text := lineWords(l)
	switch l.Type { // the names of these states mean nothing to an operator
	case "member.granted":
		word = "its turn"
	case "member.claimed":
		word, text = "preparing", ""
	}
	clock := v.Clock(l.At)
	if l.At.IsZero() {
		clock = term.Pad("", len(time.TimeOnly))
	}
	first += fmt.Sprintf("%s  %s  %s ", clock, term.Pad(member, 2), term.Pad(word, 12))
	if v.Brief { // two lines at most
		const hang = "          "
		lines := term.Wrap(first, hang, term.CutMiddle(text, max(2*v.Width-len(first+hang)-10, idWidth)), v.Width)
		return lines[:min(len(lines), 2)]
	}
	return term.Wrap(first, strings.Repeat(" ", len(first)), text, v.Width)
}

// lineWords splits a line into the word for what happened, which follows from
// its type, and what else there is to say. Texts name the member at either place.
func lineWords(l tracking.Line) (word, text string) {
	word = l.Type[strings.LastIndexByte(l.Type, '.')+1:]
	word = term.Clean(strings.ReplaceAll(word, "-", " "))
	if l.Type == "member.tolerated" {
		word = "failed"
	}
	text = term.Clean(l.Text)
	for _, prefix := range []string{term.Clean(l.Member), word, term.Clean(l.Member)} {
		if rest, ok := strings.CutPrefix(text, prefix); ok && prefix != "" && (rest == "" || rest[0] == ' ' || rest[0] == ':' || rest[0] == ',') {
			text = strings.TrimLeft(rest, " :,")
		}
	}
	return word, text
}

// linePlain is one line of the transcript for programs and logs.
func linePlain(l tracking.Line) string {
	word, text := lineWords(l)
	parts := []string{term.Stamp(l.At)}
	if l.Member != "" {
		parts = append(parts, term.Clean(l.Member))
	}
	switch {
	case text == "":
	case word == "failed": // to do what follows, it would read
		word += ": " + text
	default:
		word += " " + text
	}
	return strings.Join(append(parts, word), " ")
}
