package putback

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// openData finds the data of the server, if the library keeps copies of them.
func (p *Plan) openData(restore bool) (err error) {
	switch p.data, err = datafiles.Of(p.Program); {
	case !restore: // a program is put back whatever is known of its data
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return &Obstacle{Reason: NoCopy, Why: "no copies of its data are kept"}
	}
	return err
}

// planDataOnly has the program in place stay, if that has come back to data which were not checked,
// is named as to, or has a copy and no predecessor. Only its copy is restored then.
func (p *Plan) planDataOnly(ctx context.Context, s *guard.Started, f journal.Found, to string) error {
	j := s.Ledger.Now()
	switch f.Recovery() {
	case journal.StartServes:
	case journal.StartRolledBack:
		if removed, err := find(p.Program, j.NewFile, j.Guard); removed != nil || err != nil {
			if removed != nil {
				removed.close()
			}
			return err
		}
	default:
		return nil
	}
	st, err := readInventory(ctx, s, f)
	if err != nil {
		return err
	}
	version, outcome := p.data.Returned()
	if st.version != "" && st.version != version {
		version, outcome = st.version, ""
	}
	_, noTarget := st.choose("")
	switch {
	case version == "":
	case to == "" && outcome == tracking.DataReplaced: // the same command again goes no further back
		return &Obstacle{Reason: Restored, Why: "the data of " + version + " were already restored from the copy"}
	case to == version, to == "" && (outcome == tracking.DataUnchecked || noTarget != nil && p.data.Source(version) != nil):
		p.From, p.To, p.DataOnly = version, version, true
	}
	return nil
}

// planRestore finds the copy for To.
func (p *Plan) planRestore() error {
	d := p.data.Status(p.To)
	_, outcome := p.data.Returned()
	switch p.Copy = p.data.Source(p.To); {
	case d.Replicated:
		return &Obstacle{Reason: DataReplicated, Why: datafiles.ErrReplicated.Error()}
	case d.Outcome == tracking.DataReplaced && (!p.DataOnly || outcome != d.Outcome): // by this command, which was cut off
		p.Copy = nil
	case p.Copy == nil:
		return &Obstacle{Reason: NoCopy, Why: "there is no copy of the data for " + p.To}
	}
	p.restore = true
	return nil
}

// changeData sees to the data while the server stands still, before the program is replaced. If that
// is not done then, the next start of From takes its own data back.
func (p *Plan) changeData() error {
	if p.restore {
		if p.Copy != nil {
			if err := p.data.PlanRestore(p.From, p.To); err != nil {
				return err
			}
		}
		p.moved = true
		return p.data.Restore()
	}
	if p.data == nil || !p.Accepted {
		return nil
	}
	if err := p.data.Withhold(p.From, p.To); err != nil && !durable.NoRoom(err) { // a put-back has to work on a full disk
		return fmt.Errorf("keep the copy of the data for %s: %w", p.To, err)
	}
	return nil
}

// dataCheckTimeout is how long the program that was put back gets to look at its data.
const dataCheckTimeout = 15 * time.Second

// dataAfter returns the state of the data, or nil if the library keeps no copies of them. refused is the reason why To
// did not open them. If a process of To was seen, dataAfter waits for its decision. Otherwise it checks once, because
// a process that refuses the data can exit before it is seen.
func (p *Plan) dataAfter(ctx context.Context, seen bool) (d *api.StatusData, refused string) {
	if p.data == nil {
		return nil, ""
	}
	ctx, cancel := context.WithTimeout(ctx, dataCheckTimeout)
	defer cancel()
	judges := seen && datafiles.KnownTo(p.Program) // a program of an earlier version notes nothing
	judged, refused := p.data.Judged(p.To)
	for judges && !judged && wait.For(ctx, 20*time.Millisecond) == nil {
		judged, refused = p.data.Judged(p.To)
	}
	status := p.data.Status(p.To)
	return &status, refused
}
