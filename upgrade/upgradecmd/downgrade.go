package upgradecmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// This file guards against accidental downgrades. An older release is accepted, since that may be intended, but an
// interactive operator has to confirm it, and scripts get a warning.

// confirmOlder asks for confirmation, or warns, if checks show that the archive is older than the running version.
func (s *session) confirmOlder(ctx context.Context, checks []api.Check) error {
	i := slices.IndexFunc(checks, func(c api.Check) bool { return c.ID == api.CheckOlder && c.Result == api.Fail })
	if i < 0 {
		return nil
	}
	if s.yes || !s.interactive() {
		s.printText(func(v term.View) []string { return screen.CheckLines(v, checks[i]) })
		return nil
	}
	return s.confirmDowngrade(ctx, checks[i].Title)
}

// confirmStaged asks for confirmation, or warns, if the staged release is older than a member's version.
func (s *session) confirmStaged(ctx context.Context, c client) error {
	now, err := c.Status(ctx)
	if err != nil {
		return err
	}
	run := now.Run
	if run == nil || now.Status != string(tracking.Staged) || situation.IsRollback(run) {
		return nil
	}
	if s.downgradeIsAccepted(run) {
		return nil
	}

	// Find a member whose version is newer than the staged one, run.To.
	newerMember := slices.IndexFunc(now.Members, func(m api.StatusMember) bool {
		order, ok := version.Compare(run.To, m.Version)
		return ok && order < 0
	})
	if newerMember < 0 {
		return nil
	}

	warning := fmt.Sprintf("%s is older than %s, which runs.", run.To, now.Members[newerMember].Version)
	if s.yes || !s.interactive() {
		s.printText(func(term.View) []string { return []string{"warning: " + term.Clean(warning)} })
		return nil
	}
	return s.confirmDowngrade(ctx, warning)
}

// downgradeIsAccepted reports whether the operator has allowed run to be a downgrade, now or when staging it.
func (s *session) downgradeIsAccepted(run *api.StatusRun) bool {
	return slices.Contains(s.runOptions.Skip, api.CheckOlder) || slices.Contains(run.Overrides, api.CheckOlder)
}

// confirmDowngrade asks the operator to confirm installing an older release. older is a sentence that compares the
// versions.
func (s *session) confirmDowngrade(ctx context.Context, older string) error {
	return s.confirm(ctx, confirmation{
		consequences: []string{term.Clean(older) + " An older binary may not read the data of a newer one."},
		question:     "Downgrade? [y/N] ",
		ifDeclined:   "use a newer release",
	})
}
