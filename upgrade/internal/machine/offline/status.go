package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/liveness"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
)

// Knows reports whether the binary at path has run as a server, and this user can read what that has left.
func Knows(path string) bool {
	if LastStart(path).Program != "" {
		return true
	}
	f, err := os.Open(binfile.JournalPath(binfile.Program{Path: path}))
	if err != nil {
		return false
	}
	f.Close()
	return true
}

// Status describes the server whose binary is at path, on the assumption that it does not respond. command is the name
// of the application's upgrade command. The result is stale, and has one member:
//
//   - Waiting.Reason is ServerDown if the server has no process, and otherwise Unreachable. Its Message has what the
//     journal knows.
//   - OnTrial or Observation is set if the release may be the cause.
//   - Previous is set only if put-back would restore that version, and Data only if that needs --restore-data.
func Status(ctx context.Context, path, product, command string) api.Status {
	program := binfile.Program{Path: path}
	saved, journalErr := journal.Load(program)
	start := LastStart(path)
	member := api.StatusMember{
		ID:          filepath.Base(path),
		Role:        "single",
		NotServing:  reasons.MemberUnhealthy,
		ProgramPath: path,
		Output:      start.Log.Read(ctx, program),
	}
	if info, err := (durable.OS{}).Lstat(path); err == nil && start.File.File(info) {
		member.Version = start.Version
	}

	account, untried := addPutBack(ctx, &member, &saved)
	if journalErr != nil {
		account = journalErr.Error()
	} else if account == "" {
		account = addObservation(&member, &saved)
	}

	now := time.Now().UTC()
	wait := &tracking.Waiting{Reason: reasons.ServerDown, Member: member.ID, Since: now, Message: account,
		Do: "fix any error that its log shows, and start the server unless its supervisor does"}
	if mayHaveProcess(ctx, path, command) {
		wait.Reason = reasons.Unreachable
		wait.Do = "check its log; if it hangs, restart it"
	} else if untried { // the errors in the log are those of the release
		wait.Do = "start the server, unless its supervisor does"
		member.Output = nil
	}
	return api.Status{
		Schema:      api.StatusSchema,
		ObservedAt:  now,
		ObservedBy:  member.ID,
		Stale:       true,
		Product:     product,
		Status:      "none",
		Versions:    map[string]int{},
		Waiting:     wait,
		Members:     []api.StatusMember{member},
		Actions:     []string{},
		ProgramPath: path,
	}
}

// mayHaveProcess reports whether a process of the server exists, or this system cannot tell.
func mayHaveProcess(ctx context.Context, path, command string) bool {
	server := liveness.Find(ctx, path, command)
	if server != nil {
		server.Close()
	}
	return server != nil || runtime.GOOS != "linux"
}

// addPutBack adds to member what put-back would do. It returns the account of a trial or a rollback in progress, or
// else "". untried reports that the previous binary is restored, and has not been started yet.
func addPutBack(ctx context.Context, member *api.StatusMember, saved *journal.Journal) (account string, untried bool) {
	plan, err := putback.Look(ctx, member.ProgramPath, "", false)
	obstacle, _ := errors.AsType[*putback.Obstacle](err)
	if obstacle != nil && obstacle.Reason == putback.Unvouched {
		const restoreData = true
		plan, err = putback.Look(ctx, member.ProgramPath, "", restoreData)
	}

	if err != nil {
		installed := saved.Phase != journal.PhaseClaimed && !saved.Idle()
		if obstacle == nil || !installed {
			return "", false
		}
		member.Version = saved.NewVersion
		member.OnTrial = true
		return obstacle.Why, false
	}
	defer plan.Close()

	if plan.RolledBack {
		member.Version = plan.To
		return describeRestored(plan.To, plan.From, saved.Why), true
	}

	member.Version = plan.From
	member.Previous = &plan.To
	if plan.Copy != nil {
		member.Data = &api.StatusData{Copies: []api.DataFile{*plan.Copy}}
	}
	if plan.Accepted {
		return "", false
	}
	member.OnTrial = true
	return describeTrial(saved), false
}

// describeTrial says how far the trial in saved has come, and what ends it.
func describeTrial(saved *journal.Journal) string {
	switch {
	case saved.Why != "":
		return fmt.Sprintf("%s %s; its next start rolls back to %s", saved.NewVersion, saved.Why, saved.OldVersion)
	case saved.Guard == nil || !saved.TrialCanFail():
		return saved.NewVersion + " is on trial, and will not be rolled back automatically"
	}

	trial := fmt.Sprintf("%s is on trial (starts so far: %d)", saved.NewVersion, saved.Starts)
	limits := fmt.Sprintf("after %d failed starts at most, or once a start has taken %s", saved.Guard.Limit,
		humanize.Span(saved.Guard.Confirm.Round(time.Second)))
	return trial + ". If it keeps being started, it is rolled back to " + saved.OldVersion + " " + limits
}

func describeRestored(restored, failed, why string) string {
	return fmt.Sprintf("%s %s; %s was restored, and has not served since", failed, why, restored)
}

// addObservation adds to member whether its binary was accepted only recently, and has not been stopped on request. It
// returns the account of that, or of a rollback whose target has not started, or else "".
func addObservation(member *api.StatusMember, saved *journal.Journal) string {
	if restored := saved.Tell; restored != nil {
		member.Version = restored.To
		return describeRestored(restored.To, restored.From, restored.Why)
	}

	bake := saved.Bake
	stopped := crashlog.PeekExit(binfile.Program{Path: member.ProgramPath}) == crashlog.ExitRequested
	if !bake.Watches(member.Version) || stopped || (!bake.Running && !bake.Recovering) {
		return ""
	}

	member.Observation = &api.StatusBake{Version: bake.Version, Crashes: bake.Crashes}
	account := bake.Version + " was installed only recently"
	if bake.Crashes > 0 {
		account += ", and has had " + humanize.Count(bake.Crashes, "crash", "crashes") + " before"
	}
	return account
}
