package upgrade

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// askOthers has the members that have said nothing in the record, or nothing that
// counts any more, say what they run, and returns what they said. While nothing is staged
// nothing is written there, and once a run has ended somebody may have replaced a program
// by hand. Who does not answer within a second stays unknown.
func (o *Orchestrator) askOthers(ctx context.Context, v decide.View) (said map[string]PeerReport) {
	own := v.Reports[v.Self]
	own.Keeps = o.keeps()
	v.Reports[v.Self] = own
	if o.peers.HTTP == nil {
		return nil
	}
	said = map[string]PeerReport{}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answers := make(chan PeerReport, len(v.Members))
	asked := 0
	for _, m := range v.Members {
		known := isUnderWay(v.Run.Status) && v.Reports[string(m.ID)].Version != ""
		if string(m.ID) == v.Self || !m.Healthy || known {
			continue
		}
		asked++
		go func(m cluster.Member) {
			r, err := o.peers.Report(ctx, m)
			if err != nil {
				o.c.Logger.Debug("ask what it runs", "member", m.ID, "error", err)
			}
			answers <- r
		}(m)
	}
	for range asked {
		a := <-answers
		if a.Member == "" {
			continue
		}
		r := v.Reports[a.Member]
		if r.Boot != a.Boot {
			r.Keeps = nil // an earlier process said that, perhaps on a machine that was replaced
		}
		r.Boot, r.Version, r.Program, r.Platform, r.Previous = a.Boot, a.Version, a.Program, a.Platform, a.Previous
		r.Revoked = a.Revoked
		v.Reports[a.Member], said[a.Member] = r, a
	}
	return said
}

// isUnderWay reports whether members write down by themselves what becomes of them.
func isUnderWay(s tracking.Status) bool {
	return s == tracking.Staging || s == tracking.Staged || s == tracking.Working
}
