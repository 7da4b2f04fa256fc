package putback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// openData locates the server's data, if the library keeps copies of it. A failure is an error only if restore is set.
func (p *Plan) openData(listed journal.Databases, restore bool) error {
	named, err := datafiles.Of(p.Program)
	var detected []*datafiles.Set
	for _, path := range listed.Files() {
		detected = append(detected, datafiles.Detected(datafiles.Config{Path: path}, p.Program, listed.Replicated))
	}
	p.data = datafiles.NewGroup(named, detected)

	switch {
	case !restore: // the binary can be rolled back regardless
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case len(p.data) == 0:
		return &Obstacle{Reason: NoCopy, Why: "no copies of its data are kept"}
	}
	return nil
}

// requireVouching returns an *Obstacle if p would leave a database to a version that refuses to start on it, because
// an accepted binary has used it and no hook vouches for it.
func (p *Plan) requireVouching(state *journal.Journal) error {
	var copies []string
	for _, set := range p.data.With(p.To) {
		copies = append(copies, set.Source(p.To).Path)
	}

	lacksHook := state.Databases.Concerns(p.To) && state.VouchedFor != p.To
	unvouched := p.Accepted && !p.restore && lacksHook && len(copies) > 0
	if reversal.Decide(reversal.Facts{reversal.Unvouched: unvouched}, reversal.OnPutBack).Allows() {
		return nil
	}
	why := fmt.Sprintf("no hook confirms that %s can read the database that %s has used; its copy is %s",
		p.To, p.From, strings.Join(copies, " and "))
	return &Obstacle{Reason: Unvouched, Why: why}
}

// planDataOnly decides whether to restore only the data and keep the installed binary, and if so sets p.DataOnly. to is
// the version that the operator has asked for, or "".
func (p *Plan) planDataOnly(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	state := s.Journal.Now()
	switch f.Recovery() {
	case journal.StartServes:
		// The installed binary is accepted.
	case journal.StartRolledBack:
		// While the removed binary still runs, its rollback must be completed first.
		if runs, err := removedBinaryRuns(p.Program, &state); runs || err != nil {
			return err
		}
	default:
		return nil // the data of a binary on trial is never restored alone
	}

	st, err := readInventory(ctx, s, f)
	if err != nil {
		return err
	}
	return p.chooseDataOnly(st, to)
}

// chooseDataOnly sets p.DataOnly if the installed binary, which st describes, stays while its data is restored. to is
// the version that the operator has asked for, or "".
func (p *Plan) chooseDataOnly(st *inventory, to string) error {
	installed, outcome := p.installedAndOutcome(st)
	if installed == "" { // the version is unknown, so no copy of the data can be matched to it
		return nil
	}

	var stays bool
	switch {
	case to != "":
		stays = to == installed
	case outcome == tracking.DataReplaced: // repeating the command must not roll back further
		return &Obstacle{Reason: Restored, Why: "the data of " + installed + " were already restored from the copy"}
	case outcome == tracking.DataUnchecked: // the rollback has restored the binary, but not yet its data
		stays = true
	default: // it stays if it has a copy of its data, but no rollback target
		stays = p.hasOnlyDataCopy(st, installed)
	}

	if stays {
		p.From = installed
		p.To = installed
		p.DataOnly = true
	}
	return nil
}

// installedAndOutcome returns the installed version, and the state in which the last rollback to that version has left
// the data. Either is "" if it is unknown.
func (p *Plan) installedAndOutcome(st *inventory) (version, outcome string) {
	returnedTo, outcome := p.data.Returned()
	if st.version == "" || st.version == returnedTo {
		return returnedTo, outcome
	}
	return st.version, "" // another version was installed since that rollback
}

// hasOnlyDataCopy reports whether the installed version has a copy of its data, but no binary to roll back to.
func (p *Plan) hasOnlyDataCopy(st *inventory, installed string) bool {
	_, noTarget := st.choose("")
	return noTarget != nil && p.data.Source(installed) != nil
}

// planRestore selects the data copy for the version p.To. It returns an *Obstacle if there is none or the data is
// replicated.
func (p *Plan) planRestore() error {
	status := p.data.Status(p.To)
	_, outcome := p.data.Returned()
	p.Copy = p.data.Source(p.To)

	// If only the data is restored, a completed restore is no reason to omit this one.
	restoresAgain := p.DataOnly && outcome == tracking.DataReplaced
	switch {
	case status.Replicated:
		return &Obstacle{Reason: DataReplicated, Why: datafiles.ErrReplicated.Error()}
	case status.Outcome == tracking.DataReplaced && !restoresAgain:
		// An interrupted put-back has already begun the restore.
		p.Copy = nil
	case p.Copy == nil:
		return &Obstacle{Reason: NoCopy, Why: "there is no copy of the data for " + p.To}
	}
	p.restore = true
	return nil
}

// changeData restores the data copy if that was requested. Otherwise it keeps an outdated copy from being restored
// automatically. It runs while the server is suspended, before the binary is replaced; if that replacement fails, the
// next start of p.From reinstates its own data.
func (p *Plan) changeData() error {
	if p.restore {
		if p.Copy != nil {
			if err := p.data.PlanRestore(p.From, p.To); err != nil {
				return err
			}
		}
		p.moved = true
		return p.data.Each((*datafiles.Set).Restore)
	}
	if !p.Accepted {
		return nil
	}
	err := p.data.Each(func(set *datafiles.Set) error { return set.Withhold(p.From, p.To) })
	if err != nil && !durable.IsNoSpace(err) { // put-back must work on a full disk
		return fmt.Errorf("keep the copy of the data for %s: %w", p.To, err)
	}
	return nil
}

// announceKill keeps the kill of the suspended server from counting as a crash of its binary, which stays installed. If
// the journal cannot be written, as on a full disk, it counts.
func (p *Plan) announceKill() {
	if len(p.frozen) == 0 {
		return // a server that has died by itself has crashed
	}

	s, _, err := inspect(p.Program)
	if err != nil {
		return
	}
	defer s.Program.Close()
	_ = s.Journal.Edit((*journal.Journal).ExpectKill)
}

// keepRestored ends the trial of a binary that an automatic rollback has restored, if there is one. The newer binary
// must not return to a copy of the data. If the journal cannot be written, as on a full disk, the trial goes on.
func (p *Plan) keepRestored() {
	s, _, err := inspect(p.Program)
	if err != nil {
		return
	}
	defer s.Program.Close()
	s.KeepRestored()
}

// dataCheckTimeout limits the wait for the restored binary to check its data.
const dataCheckTimeout = 15 * time.Second

// dataAfter returns the state of the data after the rollback, or nil if the library keeps no copies of it. refused is
// the reason why the restored binary did not open the data. If a process of that binary was seen, dataAfter waits for
// its decision. Otherwise it checks once, because a process that refuses the data can exit before it is seen.
func (p *Plan) dataAfter(ctx context.Context, seen bool) (d *api.StatusData, refused string) {
	if len(p.data) == 0 {
		return nil, ""
	}
	ctx, cancel := context.WithTimeout(ctx, dataCheckTimeout)
	defer cancel()

	judged, refused := p.data.Judged(p.To)
	for seen && !judged && wait.For(ctx, 20*time.Millisecond) == nil {
		judged, refused = p.data.Judged(p.To)
	}
	status := p.data.Status(p.To)
	return &status, refused
}
