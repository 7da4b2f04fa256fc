package oldproc

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/oldfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Others tracks the old processes that existed when this process started. No more can appear while it serves.
type Others struct {
	// Sockets tells whether the process that stands by accepts the clients. It may be nil.
	Sockets socketcontrol.Control

	mu    sync.Mutex
	found []oldfile.Entry // the processes whose exit has not been reported
}

// Find returns the old processes that earlier hand-overs of the binary p have left. dir is its upgrade directory, or "".
func Find(p binfile.Program, dir string) *Others { return &Others{found: oldfile.List(p, dir)} }

// entries rereads the status files of the old processes, which earlier hand-overs have left to finish their work. It
// forgets those whose files are gone.
func (o *Others) entries() (all []oldfile.Entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.found = slices.DeleteFunc(o.found, func(was oldfile.Entry) bool {
		e, err := oldfile.Read(was.File, was.PID)
		if err == nil {
			all = append(all, e)
		}
		return os.IsNotExist(err)
	})
	return all
}

// Running returns the old processes that are still running, oldest first.
func (o *Others) Running() (all []api.OldProcess) {
	var whyAside string
	if o.Sockets != nil {
		whyAside = o.Sockets.WhyAside()
	}

	for _, e := range o.entries() {
		if !e.Alive || e.PID == os.Getpid() {
			continue
		}
		if e.State == api.OldStandby {
			e.Accepting = whyAside != ""
			e.Because = whyAside
		}
		all = append(all, e.OldProcess)
	}
	return all
}

// StandsBy reports whether the predecessor of this process in a rolling restart can still take over again.
func (o *Others) StandsBy() bool {
	return slices.ContainsFunc(o.entries(), func(e oldfile.Entry) bool {
		return e.Alive && e.PID != os.Getpid() && e.State == api.OldStandby && e.Restart != ""
	})
}

// Report waits for the old processes to exit. For each, it reports any aborted work to the transcript and the
// application, and removes the status file. It returns when none is left, or ctx is done. self is this process. While
// it has a successor of its own, Report pauses, and the successor reports instead.
func (o *Others) Report(ctx context.Context, member string, self *Self, rec *record.Record, notices *events.Notices) {
	reporter := lostWorkReporter{member: member, rec: rec, notices: notices, recorded: map[int]bool{}}
	for len(o.entries()) > 0 && wait.For(ctx, watchInterval) == nil {
		for _, old := range o.entries() {
			if old.Alive || self.fenced.Load() { // fenced means that this process has a successor, which reports
				continue
			}
			if !reporter.report(ctx, old) {
				continue // the status file stays, so the next poll tries again
			}
			_ = os.Remove(old.File) // on error, the process is reported again
			rec.Wake()              // a commit may have waited
		}
	}
}

// lostWorkReporter reports the work that the old processes of a member have aborted.
type lostWorkReporter struct {
	member   string
	rec      *record.Record
	notices  *events.Notices
	recorded map[int]bool // by PID, so that a failed notification does not repeat the transcript's line
}

// report writes any work that old has aborted to the transcript, and notifies the application. It returns false if
// either has failed.
func (r lostWorkReporter) report(ctx context.Context, old oldfile.Entry) bool {
	lostWork := old.DescribeLostWork()
	if lostWork == "" {
		return true
	}
	if !r.recorded[old.PID] {
		if err := recordLostWork(ctx, r.rec, r.member, old.Restart, lostWork); err != nil {
			return false
		}
		r.recorded[old.PID] = true
	}
	return r.notices.Send(ctx, lostWorkNotice(r.member, old, lostWork))
}

// lostWorkNotice returns the notification that the process old of member has aborted the work that text describes.
func lostWorkNotice(member string, old oldfile.Entry, text string) api.Notice {
	return api.Notice{
		ID:      events.NoticeID(member, text, old.Since.String()),
		Type:    decide.LineCut,
		Version: old.Version,
		Reason:  reasons.OldProcess,
		Text:    member + ": " + text,
	}
}

// recordLostWork adds text, a description of aborted work, to the rolling restart with that ID. If restart is "", it
// adds text to the current run, if there is one.
func recordLostWork(ctx context.Context, rec *record.Record, member, restart, text string) error {
	if restart != "" {
		return rec.NoteRestartCut(ctx, restart, decide.Cut{Text: text})
	}
	run, err := rec.Run(ctx)
	if err == nil && run.ID != "" {
		_, err = rec.EditRun(ctx, run.ID, func(r *runstate.Run) bool {
			r.Add(time.Now().UTC(), member, decide.LineCut, text)
			return true
		})
	}
	return err
}

// Stop sends SIGTERM to the old processes, because the server is shutting down. onTrial means that the running binary
// has not been accepted yet.
func (o *Others) Stop(onTrial bool) {
	for _, old := range o.toStop(onTrial) {
		if p, err := os.FindProcess(old.PID); err == nil {
			_ = p.Signal(syscall.SIGTERM) // an error means that it has already exited
		}
	}
}

// Await waits for the processes that Stop has signalled to exit, and returns those still running when ctx is done.
func (o *Others) Await(ctx context.Context, onTrial bool) []api.OldProcess {
	for len(o.toStop(onTrial)) > 0 && wait.For(ctx, 20*time.Millisecond) == nil {
	}
	return o.toStop(onTrial)
}

// toStop returns the old processes to stop at shutdown. It returns none while one stands by for a trial or a rolling
// restart, because that process takes over when this one exits.
func (o *Others) toStop(onTrial bool) []api.OldProcess {
	all := o.Running()
	standby := slices.ContainsFunc(all, func(p api.OldProcess) bool { return p.State == api.OldStandby })
	standsByForTrial := onTrial && standby
	if standsByForTrial || o.StandsBy() {
		return nil
	}
	return all
}

// On returns the old processes of the member id. Those of a fleet member that does not answer may still run, so its
// last report counts until it is evicted.
func (o *Others) On(id string, v *decide.View, answers map[string]peerapi.Report) []api.OldProcess {
	if id == v.Self {
		return o.Running()
	}
	answer, answered := answers[id]
	if !answered {
		_ = json.Unmarshal([]byte(v.Reports[id].Presence.Peer), &answer) // it is empty outside fleets
	}
	return answer.Old
}

// RefuseCommit returns a refusal if a process from before a hand-over still runs on any member. The upgrade must not be
// made final while an old version may use the data.
func (o *Others) RefuseCommit(v *decide.View, answers map[string]peerapi.Report) error {
	for _, m := range v.Members {
		if running := o.On(string(m.ID), v, answers); len(running) > 0 {
			p := running[0]
			no := &api.Refusal{Kind: api.Conflict, Reason: reasons.OldProcess, Member: string(m.ID), Until: p.Until,
				Message: fmt.Sprintf("%s still runs on %s as process %d, and may use the data", p.Version, m.ID, p.PID),
				Remedy:  fmt.Sprintf("wait until it has finished its work, or stop it on that machine: kill %d", p.PID)}
			if !m.Healthy {
				no.Remedy = "that member is down, so this is its last report; start it again, or wait for its eviction"
			}
			return no
		}
	}
	return nil
}
