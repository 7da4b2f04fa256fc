package screen

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// startedVersion returns the version to display for m: the one that it is starting during a restart, or else the one
// that it runs.
func startedVersion(s *api.Status, m *api.StatusMember) string {
	if situation.Restarting(m) && s.Run != nil && s.Status == string(tracking.Working) {
		return VersionText(s.Run.To)
	}
	return VersionOf(m)
}

// PutBackOn returns the command line for a local rollback on the machine of the member id.
func PutBackOn(v term.View, s *api.Status, id string, flags ...string) string {
	return localCommand(v, s, id, "put-back", flags...)
}

// localCommand returns the command line with which the operator runs the subcommand name on the machine of the member
// id.
func localCommand(v term.View, s *api.Status, id, name string, flags ...string) string {
	serverPath := memberBinaryPath(s, id)
	line := v.Hint(append([]string{name}, flags...)...)
	if serverPath == "" {
		return line
	}

	// If the server's binary has the same file name as this command's, it has the upgrade commands too. Then run it in
	// place of the first word of the line.
	thisBinary, arguments, _ := strings.Cut(line, " ")
	if path.Base(serverPath) == path.Base(thisBinary) {
		return shellquote.Join(term.Clean(serverPath)) + " " + arguments
	}

	// Any other binary may lack the upgrade commands, and is passed with --program.
	programFlag := PutBackWords(serverPath)[1:] // the words that follow "put-back"
	return v.Hint(slices.Concat([]string{name}, programFlag, flags)...)
}

// memberBinaryPath returns the path of the binary of the member id, or "" if it is unknown. The member's own entry in s
// takes precedence over the path that the responding server reports for itself.
func memberBinaryPath(s *api.Status, id string) string {
	serverPath := ""
	if id == s.ObservedBy || situation.Single(s) {
		serverPath = s.ProgramPath
	}
	for _, m := range s.Members {
		if m.ID == id && m.ProgramPath != "" {
			serverPath = m.ProgramPath
		}
	}
	return serverPath
}

// hangAdvice returns the [SilentLines] for the outage o, unless a server responds that it cannot reach the record. In a
// fleet, that also explains a later silence, because a member that restarts waits for the database.
func hangAdvice(v term.View, last *api.Status, o Outage) []string {
	var refusal *api.Refusal
	responds := errors.As(o.Err, &refusal) && refusal.Reason == reasons.RecordUnavailable
	if responds || o.NoDatabase {
		return nil
	}
	return SilentLines(v, last, time.Since(o.Since))
}

// SilentLines explains how to roll back a server that has been unresponsive for the duration silent, and may hang on a
// new version. It returns nil unless a reversible upgrade was in progress and the restart is overdue. The caller must
// not truncate or wrap the command.
func SilentLines(v term.View, last *api.Status, silent time.Duration) []string {
	if !situation.Working(last) {
		return nil
	}
	overdue := silent >= situation.MinStartTime+situation.StopTime(last)
	if !overdue || !situation.Reversible(last, silentMemberOf(last)) {
		return nil
	}

	if w := last.Waiting; w != nil && w.Reason == reasons.LeaderOnTrial {
		// w.Member was waiting for the new leader to prove itself. It has not restarted, so it needs no rollback.
		// It still runs the old version, and can take over from a leader that hangs.
		return []string{"The new leader may hang. Make sure that " + term.Clean(w.Member) + " runs, and can lead."}
	}

	id := SilentID(last)
	return []string{
		fmt.Sprintf("If %s hangs on %s, roll back to %s on its machine:",
			silentSubject(last, id), term.Clean(last.Run.To), term.Clean(last.Run.From)),
		"  " + PutBackOn(v, last, id),
	}
}

// silentSubject returns the words for the member that may hang. id is the result of [SilentID] for the status last.
func silentSubject(last *api.Status, id string) string {
	switch {
	case situation.Single(last):
		return "the server"
	case id == "": // it is ambiguous which one
		return "a member"
	case len(situation.InFlightIDs(last)) == 0: // no member was being upgraded, so id is only the one that answered
		return "the server"
	}
	return term.Clean(id)
}

// SilentID guesses which member hangs when no server responds any more, so that recovery advice can name its machine.
// last is the last status received. The guess is the member that sent it, unless only others were being upgraded: then
// it is that other member, or "" if there were several.
func SilentID(last *api.Status) string {
	busy := situation.InFlightIDs(last)
	switch {
	case len(busy) == 0, slices.Contains(busy, last.ObservedBy):
		return last.ObservedBy
	case len(busy) == 1:
		return busy[0]
	}
	return ""
}

// silentMemberOf returns the member that most likely hangs when no server has responded since the status last, for
// recovery advice. It returns the zero value if that is ambiguous.
func silentMemberOf(last *api.Status) api.StatusMember {
	id := SilentID(last)
	if i := slices.IndexFunc(last.Members, func(m api.StatusMember) bool { return m.ID == id }); i >= 0 {
		return last.Members[i]
	}
	return api.StatusMember{}
}
