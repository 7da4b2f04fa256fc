package turn

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/integrity"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/nextupgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Parts are the engine components that Checker, Trial and Turn use.
type Parts struct {
	Self    string // ID of this member
	Zone    string // zone of this member
	Started *guard.Started
	Cluster cluster.Membership
	Log     Logger

	Life     *lifecycle.State
	Record   *record.Record
	Peers    *peer.Others
	Health   *health.Monitor
	Staging  *staging.Stager
	Release  func() archive.Verified // returns the release to install; zero if there is none
	Trust    staging.Trust
	Binaries *binaries.Set
	Data     *Data // may be nil
	Output   *crashlog.Last
	Canary   *canary.Analyzer
	Notices  *events.Notices

	Integrity *integrity.Monitor

	NextUpgrade *nextupgrade.Check
}

// A Logger logs a message with alternating keys and values.
type Logger = record.Logger

func (p *Parts) journal() journal.Journal { return p.Started.Journal.Now() }

// editJournal changes the journal durably, or not at all.
func (p *Parts) editJournal(edit func(*journal.Journal)) error { return p.Started.Journal.Edit(edit) }

// lineTimeout limits the write of a transcript line. It is short because clients may be waiting.
const lineTimeout = 2 * time.Second

// addLine appends a line to the transcript (event log) of v.Run, and reports whether it succeeded. A failure is only
// logged.
func (p *Parts) addLine(ctx context.Context, v decide.View, kind, text string) bool {
	return p.addLineAndEdit(ctx, &v, kind, text, func(*runstate.Run) {})
}

// addLineAndEdit is like addLine, and applies edit to the run in the same write.
func (p *Parts) addLineAndEdit(ctx context.Context, v *decide.View, kind, text string, edit func(*runstate.Run)) bool {
	limited, cancel := wait.Within(ctx, lineTimeout)
	defer cancel()

	// EditRun also finds a run that a later one has replaced, and adds a decide.LineCut to its entry in the history.
	found, err := p.Record.EditRun(limited, v.Run.ID, func(run *runstate.Run) bool {
		run.Add(time.Now().UTC(), p.Self, kind, text)
		edit(run)
		return true
	})
	if err != nil {
		p.Log.Warn("cannot write to the transcript", "text", text, "error", err)
		return false
	}

	// A LineCut reports aborted work, and must not get lost. If the record lacks the run, as with a Solo, the line
	// goes to the Notify hook instead.
	if !found && kind == decide.LineCut {
		go p.Notices.Deliver(ctx, api.Notice{
			ID:      events.NoticeID(p.Self, v.Run.ID, text),
			Type:    kind,
			Version: p.Started.Identity.Version,
			Text:    p.Self + ": " + text,
		})
	}
	return true
}
