package upgradecmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) rollback() *cobra.Command {
	cmd := leaf("rollback", "Roll back to the previous version",
		`Roll back, after confirmation, to the previous version that ran on all members.
A rollback follows the rules of an upgrade: one member at a time or in waves,
the leader last. The command returns immediately unless --watch is set.

The rollback target is kept until "commit", or until another version has run on
all members that were not excluded. A release that stopped halfway is never the
target. A rollback removes its archive, or a staged one. To roll back a second
time, to undo a rollback, or to go to a newer version, name the destination with
--to. Members that cannot roll back are reported first; --forget excludes them.
After a bad release was replaced, --to also reaches the last good one.

The restored version is observed. If it fails every request, or loses writes in
a cluster, an alarm is raised and may hold the run; --watch then exits with 27.

A fleet (replicas that share a database) returns to the release that it last
ran, and reinstalls it on members that lack the binary. --watch fails if a
serving member is left behind, unless --forget or --max-failures covers it.

If the previous version cannot read the data, --restore-data restores the
pre-upgrade copy. The current data is set aside until the next commit.

During an upgrade, --now cancels it and the server then starts the rollback. Any
member accepts the request, and the command need not keep running.

`+outageHelp)
	t.addWatchFlags(cmd)
	cmd.RunE = t.verb(true, runRollback)
	return cmd
}

// runRollback implements the rollback command. It validates the target version, asks for confirmation, and has the
// server start the rollback. Restoring only the data, and first cancelling an upgrade in progress (--now), are handled
// separately.
func runRollback(ctx context.Context, s *session, args []string) error {
	c, before, err := s.beginRollback(ctx, args, "rollback takes no arguments; to name a version, use --to")
	if err != nil {
		return err
	}
	if s.onlyData(&before) {
		return s.restoreOnly(ctx, &before)
	}
	before = withNamedTarget(before, s.runOptions.To)
	if err := s.checkTarget(&before); err != nil {
		return err
	}
	now := s.runOptions.Now
	restore := s.runOptions.RestoreData
	if now && restore {
		return usagef("--now and --%s cannot be combined: the data copy is not known during an upgrade", restoreFlag)
	}
	if situation.PendingRollback(&before) != nil || now && situation.RollbackCancels(&before) {
		return s.rollbackNow(ctx, c, before)
	}
	if err := s.checkRunning(&before); err != nil && situation.IsRollback(before.Run) {
		return err
	}
	to := s.runOptions.To
	way := previewRollback(&before)
	if !s.nothingToAsk(&before) {
		if err := cmp.Or(s.advise(rollbackConflict(&before), &before), s.requireNamedTarget(before.Rollback)); err != nil {
			return err
		}
		if err := s.confirmRollback(ctx, c, &before); err != nil {
			return err
		}
		to = cmp.Or(to, situation.Target(&before)) // pin the target that the operator confirmed
	}
	return s.startFollowUp(ctx, c, before, followUp{
		moves: way.moves,
		begin: func(ctx context.Context, c client) (string, error) {
			return s.requestRollback(ctx, c, &before, s.runOptions.ForRollback(to))
		},
		describe: func(run *api.StatusRun, of *string) {
			if situation.Idle(before) || run.RetryOf != nil || before.Rollback != nil && !situation.Undoes(&before) {
				of = nil // unknown: a removed run may never have started, and retries refer to the first run
			}
			*run = api.StatusRun{ID: run.ID, Kind: tracking.KindRollback, From: run.To, To: run.From, RollbackOf: of}
			if before.Rollback != nil && len(way.moves) > 0 {
				run.From = way.moves[0].from
				run.To = way.to
			}
		},
		defaultRemedy: "after the fix:  " + s.rollbackHint(),
	})
}

// rollbackHint returns the command that repeats this rollback, with the target that the operator has named.
func (s *session) rollbackHint() string {
	if to := s.runOptions.To; to != "" {
		return s.tree.hint(s.cmd, "rollback", "--to", to)
	}
	return s.tree.hint(s.cmd, "rollback")
}

// rollbackConflict returns a refusal if s shows that a rollback is impossible now, because of a run in progress, a
// staged archive or a commit. It is checked first, so that the operator is not asked to confirm in vain.
func rollbackConflict(s *api.Status) error {
	no := &api.Refusal{Kind: api.Conflict}
	switch run := s.Run; {
	case run == nil, undoesHeldRollback(s):
		return nil
	case s.Status == string(tracking.Working):
		no.Reason, no.Message = reasons.RunInProgress,
			"run "+term.ShortRun(run.ID)+" is still running; it has to be cancelled before it can be rolled back"
	case situation.Staged(s) && s.Rollback == nil: // older library versions refuse this
		no.Reason, no.Message = reasons.AlreadyStaged,
			"an archive is staged, "+screen.VersionText(run.To)+"; it blocks a rollback"
	case run.CommittedAt != nil:
		no.Reason, no.Message = reasons.Committed,
			"the version was committed"+screen.ByWhom(run.CommittedBy)+" at "+term.Stamp(*run.CommittedAt)
	default:
		return nil
	}
	return no
}

// confirmRollback describes what a rollback would do to the members and their data, and asks the operator to confirm
// it. It refuses without asking if the status already shows that the rollback cannot succeed.
func (s *session) confirmRollback(ctx context.Context, c client, before *api.Status) error {
	// With --yes, leave these refusals to a server that supports them, since it runs all its checks first.
	if err := cmp.Or(s.foreseenRefusal(before), s.lacksCopy(before)); err != nil && (!s.yes || before.Rollback == nil) {
		return err
	}
	b := previewRollback(before)
	where := ""
	if len(b.moves) > 0 {
		where = " from " + b.moves[0].from + " to " + b.moves[0].to
	}
	s.warnOfTarget(before)
	doubtful := s.warnOfRestart(ctx, c)
	means := b.text(before)
	if situation.MayRestoreRejected(before) {
		means = append(means, b.to+" may be a release that was rolled back: it is not known to be older than the running version.")
	}
	if flags := rollout.Flags(s.runOptions.Rollout); flags != "" {
		means = append(means, "The rollback uses "+flags+".")
	} else if situation.Large(before) {
		means = append(means, "Without --waves members roll back one at a time, unless the server has a default.")
	}
	if situation.Staged(before) {
		means = append(means, "The staged archive of "+screen.VersionText(before.Run.To)+" is removed.")
	}
	for _, text := range screen.FirstOf(s.outView(0), screen.RollbackData(before, situation.Target(before), s.runOptions.RestoreData)) {
		where, means = where+"\n"+text, append(means, text)
		s.printIfUnprompted(text)
	}
	err := s.confirm(ctx, confirmation{
		required:     "confirmation is required to roll back" + where,
		to:           "To confirm without a terminal",
		consequences: means,
		question:     "Roll back? [y/N] ",
		ifDeclined:   "to roll back later:  " + s.rollbackHint(),
	})
	if err != nil || !doubtful {
		return err
	}
	return s.confirmRestart(ctx)
}

// A rollbackPreview describes what a rollback would do to each member.
type rollbackPreview struct {
	to         string // the target version; "" if the server does not report it
	moves      []move
	onTarget   []string // members that already run the target
	noPrevious []string // members that are not known to have the previous binary
}

// A move is a group of members that roll back from the same version to the same version.
type move struct {
	from, to string
	members  []string
}

// fields returns the JSON output for l, a group of members that roll back between the same two versions.
func (l move) fields() map[string]any {
	return map[string]any{"from": l.from, "to": l.to, "members": l.members}
}

// previewRollback groups the members of s for the confirmation prompt of a rollback: those that would change version,
// those that already run the target, and those not known to have its binary.
func previewRollback(s *api.Status) rollbackPreview {
	b := rollbackPreview{to: term.Clean(situation.Target(s))}
	gone := situation.Idle(*s)
	var going map[string]bool
	if s.Rollback != nil {
		going = screen.SetOf(s.Rollback.Members)
	}
	for _, m := range s.Members {
		if situation.Excluded(s, &m) {
			continue
		}
		id := term.Clean(m.ID)
		now := screen.VersionOf(&m)
		kept := term.Clean(deref(m.Previous))
		onTarget := now == kept
		// Older library versions do not report who would roll back, so infer it from the last run, if that has started.
		// A rollback whose record was removed is undone like any other run.
		if s.Run != nil && s.Run.StartedAt != nil && (!gone || s.Versions[s.Run.To] > 0) {
			onTarget = (now == term.Clean(s.Run.To)) == (situation.IsRollback(s.Run) && !gone)
		}
		if b.to != "" { // older library versions report no target
			if onTarget = now == b.to; kept != b.to {
				kept = ""
			}
		}
		if s.Rollback != nil {
			goes := going[m.ID]
			if onTarget, kept = !goes && now == b.to, ""; goes {
				kept = b.to
			}
		}
		switch {
		case onTarget && m.Version != "":
			b.onTarget = append(b.onTarget, id)
		case kept == "":
			b.noPrevious = append(b.noPrevious, id)
		default:
			last := len(b.moves) - 1
			if situation.Large(s) { // group by versions, regardless of the members' order
				last = slices.IndexFunc(b.moves, func(l move) bool { return l.from == now && l.to == kept })
			}
			if last < 0 || b.moves[last].from != now || b.moves[last].to != kept {
				last = len(b.moves)
				b.moves = append(b.moves, move{from: now, to: kept})
			}
			b.moves[last].members = append(b.moves[last].members, id)
		}
	}
	return b
}

// text describes the rollback for the confirmation prompt, as a list of paragraphs.
func (b rollbackPreview) text(s *api.Status) []string {
	if situation.Large(s) {
		return []string{b.summary(s)}
	}
	var sentences []string
	for _, l := range b.moves {
		who := screen.AndList(l.members)
		if situation.Single(s) {
			who = "the server"
		}
		sentences = append(sentences, "This rolls "+who+" from "+l.from+" back to "+l.to+".")
	}
	if len(sentences) > 0 && situation.Idle(*s) && situation.IsRollback(s.Run) && b.moves[0].from == term.Clean(s.Run.To) {
		sentences = append(sentences, "That undoes the last rollback.")
	}
	if len(b.onTarget) > 0 {
		sentences = append(sentences, screen.AndList(b.onTarget)+screen.Verb(b.onTarget, " runs ", " run ")+oldVersion(b)+" already.")
	}
	if s.Rollback != nil {
		for _, m := range s.Members {
			if slices.Contains(s.Rollback.Cannot, m.ID) {
				sentences = append(sentences, term.Clean(m.ID)+" cannot roll back to "+b.to+", and stays on "+screen.VersionOf(&m)+".")
			} else if slices.Contains(b.noPrevious, term.Clean(m.ID)) {
				sentences = append(sentences, term.Clean(m.ID)+" has not reported its version.")
			}
		}
	} else if len(b.noPrevious) > 0 && b.to != "" {
		sentences = append(sentences, strings.Join(b.noPrevious, " ")+
			screen.Verb(b.noPrevious, " neither runs nor keeps ", " neither run nor keep ")+b.to+": it will be refused.")
	} else if len(b.noPrevious) > 0 {
		sentences = append(sentences, strings.Join(b.noPrevious, " ")+
			screen.Verb(b.noPrevious, " is", " are")+" not known to keep a previous binary.")
	}
	return []string{strings.Join(sentences, " ")}
}

// summary describes the rollback of a large cluster, with counts instead of names.
func (b rollbackPreview) summary(s *api.Status) string {
	var sentences, legs []string
	for _, l := range b.moves {
		legs = append(legs, screen.CountOf(s, l.members)+" from "+l.from+" back to "+l.to)
	}
	if len(legs) > 0 {
		sentences = append(sentences, "This rolls "+screen.PartsOf(s, legs, ", ")+".")
	}
	if len(b.onTarget) > 0 {
		sentences = append(sentences, screen.CountOf(s, b.onTarget)+screen.Verb(b.onTarget, " runs ", " run ")+oldVersion(b)+" already.")
	}
	if len(b.noPrevious) > 0 {
		sentences = append(sentences, screen.Abridged(b.noPrevious)+screen.Verb(b.noPrevious, " is", " are")+
			" not known to keep "+oldVersion(b)+", and cannot roll back.")
	}
	return strings.Join(sentences, " ")
}

// oldVersion returns the version that the rollback b restores, or "the old version" if it is unknown or ambiguous.
func oldVersion(b rollbackPreview) string {
	to := b.to
	for _, l := range b.moves {
		if to != "" && to != l.to {
			return "the old version"
		}
		to = l.to
	}
	return cmp.Or(to, "the old version")
}

// movesText describes on one line which members roll back from and to which versions.
func movesText(s *api.Status, way []move) string {
	parts := make([]string, len(way))
	for i, l := range way {
		parts[i] = "from " + l.from + " to " + l.to
		if !situation.Single(s) {
			parts[i] += " on " + screen.CountOf(s, l.members)
		}
	}
	return screen.PartsOf(s, parts, ", ")
}
