package upgrade

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// tellEnd logs that this server ends in the middle of its turn. The others see only that it
// does not answer, and send people to its log.
func (o *Orchestrator) tellEnd() {
	var r tracking.Run
	restarts := false
	o.remember(func(m *memory) {
		r, restarts = m.looked, m.restarts
	})
	if written, _ := o.record.Written(); written.Rev > r.Rev {
		r = written
	}
	t := r.Turn(o.self)
	if t == nil || t.State == tracking.Granted || r.Status != tracking.Working || restarts {
		return // who was only granted a turn has begun nothing
	}
	select {
	case <-o.leaves: // the guard puts the program from before back, and says so
		return
	default:
	}
	goesOn := "once this server is started again"
	if limit := r.Rules.MemberTimeout; limit > 0 {
		goesOn += ", until " + t.Began.Add(limit).UTC().Format(time.RFC3339)
	}
	o.c.Logger.Warn("this server was asked to end in its turn of an upgrade, and gives it up", "run", r.ID, "turn", t.State,
		"runs", o.started.Identity.Version, "goes_on", goesOn)
}
