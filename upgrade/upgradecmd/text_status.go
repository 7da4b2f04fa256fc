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
		return append(statusPlain(v, s), feedPlain(s)...)
	}
	lines := runText(v, s)
	if more := append(bakeLines(v, s), feedLines(v, s.Feed)...); len(more) > 0 && s.Status != string(tracking.Working) {
		lines = append(append(lines, ""), more...)
	}
	return lines
}

// runText is the part of the status that is about the run and the members.
func runText(v term.View, s api.Status) []string {
	var lines []string
	if s.Run == nil || idle(s) && goesBack(s) == nil {
		lines = append(lines, "No upgrade is staged or running. "+runningText(s)+".")
		lines = append(lines, memberNotes(v, s)...)
		if lines = append(lines, driftLines(v, s)...); halted(s) {
			lines = append(lines, waitingLines(v, s)...)
		}
		if kept := keptPhrase(s); kept != "" && (may(s, "rollback") || may(s, "commit")) {
			lines = append(lines, "Not committed: "+kept+".")
			if len(down(s)) == 0 { // else both would be refused
				lines = append(append(lines, amissLines(v, s, "")...), settleLines(v, s, "")...)
			}
		} else if len(down(s)) == 0 {
			lines = append(lines, amissLines(v, s, "")...)
		}
		return slices.Concat(lines, dataLines(v, s), dataFileLines(v, s), staleLines(v, s))
	}
	run := s.Run
	head := title(s)
	if of := deref(run.RollbackOf); of != "" {
		head += " of " + term.ShortRun(of)
	}
	lines = append(lines, term.Flow(head+"   run "+term.ShortRun(run.ID)+"   "+howFar(v, s), v.Width)...)
	lines = append(lines, term.Wrap("", "  ", originText(s), v.Width)...)
	lines = append(lines, staleLines(v, s)...)
	if members := memberLines(v, s, 0); len(members) > 0 {
		lines = append(append(lines, ""), members...)
	}
	lines = append(lines, memberNotes(v, s)...)
	if staged(s) {
		lines = append(lines, driftLines(v, s)...)
	}
	lines = append(lines, cancelLines(v, s)...)
	lines = append(lines, waitingLines(v, s)...)
	lines = append(lines, pausedLines(v, s)...)
	lines = append(lines, goesBackLines(v, s)...)
	if log := untold(s); len(log) > 0 {
		lines = append(lines, "")
		first := "Last lines  "
		for _, l := range log[max(0, len(log)-lastLines):] {
			lines = append(lines, lineText(v, first, l)...)
			first = "            "
		}
	}
	return slices.Concat(lines, statusEnd(v, s), dataLines(v, s), dataFileLines(v, s))
}

// memberNotes say why a member does not answer, when the version from before comes back to
// one that has restarted, and whose certificate runs out soon.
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
		case away && mayHang(v, m):
			say(m, "has not answered for "+term.SpanText(v.Now.Sub(*m.Since))+"."+comesBackText(v, s))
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
		text += " It ends when " + andList(busy) + verb(busy, " is done.", " are done.")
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
			return []string{v.Yellow(who + " does not take it any more (" + why + "): no upgrade begins with it."), "Remove it: " + v.Hint("unstage")}
		}
		return []string{"Check it:  " + v.Hint("check"), "Start it:  " + v.Hint("start"), "Remove it: " + v.Hint("unstage")}
	case tracking.Staging, tracking.Working:
		if hang := hangLines(v, s); len(hang) > 0 {
			return append([]string{"Watch it:     " + v.Hint("status", "--watch")}, hang...)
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
	if run.StartedBy != "" {
		parts = append(parts, "by "+term.Clean(run.StartedBy))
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
		parts = append(parts, "without "+term.Clean(strings.Join(run.Forgotten, ", ")))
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
		away := strings.Join(gone, " ") + verb(gone, " does not answer", " do not answer")
		s.Members = slices.DeleteFunc(slices.Clone(s.Members), func(m api.StatusMember) bool { return !m.Healthy })
		if len(s.Members) == 0 {
			return away
		}
		return whereRuns(s) + "; " + away
	}
	if alone(s) {
		text := product(s)
		for _, m := range s.Members {
			text += " " + term.Clean(m.Version)
		}
		return text + " runs"
	}
	return whereRuns(s)
}

func whereRuns(s api.Status) string {
	groups := map[string][]string{}
	var order []string
	for _, m := range s.Members {
		version := versionOf(m)
		if groups[version] == nil {
			order = append(order, version)
		}
		groups[version] = append(groups[version], m.ID)
	}
	sort.Strings(order)
	parts := make([]string, 0, len(order))
	for _, version := range order {
		parts = append(parts, term.Clean(version)+" on "+term.Clean(strings.Join(groups[version], " ")))
	}
	return product(s) + " " + strings.Join(parts, ", ")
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
	}
	word, text := lineWords(l)
	first += fmt.Sprintf("%s  %s  %s ", v.Clock(l.At), term.Pad(member, 2), term.Pad(word, 12))
	return term.Wrap(first, strings.Repeat(" ", len(first)), text, v.Width)
}

// lineWords splits a line into the word for what happened, which follows from
// its type, and what else there is to say. Texts name the member at either place.
func lineWords(l tracking.Line) (word, text string) {
	word = l.Type[strings.LastIndexByte(l.Type, '.')+1:]
	word = term.Clean(strings.ReplaceAll(word, "-", " "))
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

// statusPlain is a status with one record a line.
func statusPlain(v term.View, s api.Status) []string {
	state := s.Status
	if state == "" {
		state = "none"
	}
	head := "status=" + term.Clean(state) + "  product=" + product(s)
	if run := s.Run; run != nil {
		head += "  run=" + term.Clean(run.ID) + "  from=" + term.Clean(run.From) + "  to=" + versionText(run.To)
		if result := deref(run.Result); idle(s) && result != "" {
			head += "  result=" + term.Clean(result)
		} else if !idle(s) {
			head += fmt.Sprintf("  done=%d  skipped=%d  total=%d", s.Progress.Done, s.Progress.Skipped, s.Progress.Total)
		}
		if isRollback(run) {
			head += "  kind=" + kindRollback
			if of := deref(run.RollbackOf); of != "" {
				head += "  rollback_of=" + term.Clean(of)
			}
		}
		if run.CommittedAt != nil {
			head += "  committed=" + term.Stamp(*run.CommittedAt)
		} else if may(s, "commit") {
			head += "  committed=no"
		}
		if b := goesBack(s); b != nil {
			head += "  goes_back=" + term.Clean(b.To)
		}
		if x := expired(s); x != nil && s.Status == string(tracking.Staged) {
			head += "  expired=" + term.Stamp(*x)
		}
		if phase := deref(s.Phase); phase != "" {
			head += "  phase=" + term.Clean(phase)
		}
		if run.Reason != nil && *run.Reason != "" {
			head += "  reason=" + term.Clean(*run.Reason)
		}
	}
	if s.Rollback != nil && s.Rollback.To != "" {
		head += "  back_to=" + term.Clean(s.Rollback.To)
	}
	if s.Stale {
		head += "  stale=" + term.Stamp(s.ObservedAt)
	}
	lines := []string{head}
	for _, m := range s.Members {
		if idle(s) { // nobody has a turn, or waits for one
			m.State, m.Since, m.Until, m.Reason = "-", nil, nil, nil
		}
		line := fmt.Sprintf("%s  %s  %s  %s", term.Clean(m.ID), term.Clean(m.Role), versionOf(m), term.Clean(m.State))
		if m.Since != nil {
			line += "  since=" + term.Stamp(*m.Since)
		}
		if m.Until != nil {
			line += "  until=" + term.Stamp(*m.Until)
		}
		if r := deref(m.Reason); r != "" {
			line += "  reason=" + term.Clean(r)
		}
		if !m.Healthy {
			line += "  healthy=false"
			if m.Ill != nil {
				line += "  unhealthy_since=" + term.Stamp(*m.Ill)
			}
		}
		if !m.Healthy && m.Silent != "" {
			line += "  no_answer=" + term.Quote(m.Silent)
		}
		if m.OnTrial {
			line += "  on_trial=true"
		}
		if m.PutBackAt != nil {
			line += "  put_back_at=" + term.Stamp(*m.PutBackAt)
		}
		if m.Certificate != nil {
			line += "  certificate_until=" + term.Stamp(*m.Certificate)
		}
		if m.AtPath != "" {
			line += "  at_path=" + term.Clean(m.AtPath)
		}
		if version := expected(s, m); version != "" {
			line += "  expected_version=" + term.Clean(version)
		}
		if s.Rollback != nil && slices.Contains(s.Rollback.Cannot, m.ID) {
			line += "  can_go_back=false"
		}
		lines = append(lines, line)
	}
	for _, text := range driftText(s) {
		lines = append(lines, "warning "+text)
	}
	if p := s.Paused; p != nil {
		lines = append(lines, "paused by="+term.Quote(p.By)+" since="+term.Stamp(p.Since))
	}
	if s.Waiting != nil {
		lines = append(lines, "waiting "+waitingPlain(s.Waiting))
	}
	for _, l := range s.Transcript.Lines {
		lines = append(lines, linePlain(l))
	}
	return slices.Concat(lines, dataPlain(v, s), nextPlain(v, s))
}

// nextPlain are the commands that make sense now. The way back on the machine of a member
// that may hang comes last, as on the screen.
func nextPlain(v term.View, s api.Status) (lines []string) {
	var hung []string
	for _, m := range s.Members {
		if mayHang(v, m) {
			hung = append(hung, "next  "+v.Hint("put-back")+"  # on "+term.Clean(m.ID)+", if it hangs")
		}
	}
	defer func() { lines = append(lines, hung...) }()
	switch {
	case halted(s):
		lines = append(lines, "next  "+v.Hint("resume"))
	case s.Status == string(tracking.Failed) && endCode(s) != CodeCancelled:
		for _, next := range nextCommands(v, s, down(s)) {
			lines = append(lines, "next  "+next[0])
		}
	case idle(s) && keptPhrase(s) != "" && len(down(s)) == 0:
		for _, verb := range []string{"commit", "rollback"} {
			if may(s, verb) {
				lines = append(lines, "next  "+v.Hint(settleWords(s, verb)...))
			}
		}
	case s.Paused != nil:
		lines = append(lines, "next  "+v.Hint("resume"))
	case s.Status == string(tracking.Staging), s.Status == string(tracking.Working):
		lines = append(lines, "next  "+v.Hint("status", "--watch"))
		if mayCancelBack(s) && len(hung) == 0 {
			lines = append(lines, "next  "+v.Hint("rollback", "--now"))
		}
	case s.Status == string(tracking.Finished), s.Status == string(tracking.Staged):
		who, _ := refusing(s)
		for _, verb := range s.Actions {
			switch {
			case verb == "start" && who != "":
			case verb == "start": // nobody keeps on record why a start was refused
				lines = append(lines, "next  "+v.Hint("check"), "next  "+v.Hint(verb))
			case verb == "unstage" && ended(s): // the next archive takes the place of this one by itself
			default:
				lines = append(lines, "next  "+v.Hint(settleWords(s, verb)...))
			}
		}
	}
	return lines
}
