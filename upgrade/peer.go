package upgrade

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/record"
)

// PeerReport says what this member is, and whether it is ready. It waits less than a
// second for the Ready hook of the host. An answer of the hook is used again for a
// moment, so that frequent calls cost little.
func (o *Orchestrator) PeerReport(ctx context.Context) (PeerReport, error) {
	s := o.started
	r := PeerReport{
		Member: o.self, Boot: s.BootID, Version: s.Identity.Version, Platform: s.Platform().String(), Previous: o.previousVersion(), Revoked: o.trust.Revoked(),
		Reads: []int{tracking.Format}, Writes: tracking.Format,
	}
	if broken := o.journal().Broken; broken != nil {
		r.Journal = broken.Error()
	}
	if s.Program.Path != "" {
		program, err := s.Program.Digest(ctx)
		if err != nil {
			return r, record.Unavailable(err)
		}
		r.Program, r.AtPath = string(program), o.atPath(ctx)
	}
	switch err := o.ready(ctx, peerPatience); {
	case ctx.Err() != nil:
		return r, record.Unavailable(context.Cause(ctx))
	case err != nil:
		r.Trouble, r.Ready = err.Error(), o.countsAsReady()
	default:
		r.Ready = true
	}
	o.remember(func(m *memory) {
		if time.Since(m.leader.at) < leaderFresh {
			r.Leader, r.Members = m.leader.id, m.leader.members
		}
	})
	r.Room, r.Data = o.staging.FreeSpace(ctx), o.data.status()
	r.At = time.Now().UTC()
	return r, nil
}

// PeerLook makes this member look at the record again; until it has, its PeerReport names no
// leader. It permits nothing.
func (o *Orchestrator) PeerLook(context.Context) error {
	o.remember(func(m *memory) { m.leader = leader{} })
	o.record.Wake()
	return nil
}

// A leader is who led when this member last looked.
type leader struct {
	id      string
	at      time.Time
	members []string // of the cluster, if it is this member that led
}

// leaderFresh is for how long that is told. Members are not asked because this
// one was asked: where they ask each other who leads, that would not end.
const leaderFresh = 2 * time.Second

func seen(v decide.View) leader {
	i := slices.IndexFunc(v.Members, func(m cluster.Member) bool { return m.Leader })
	if i < 0 {
		return leader{}
	}
	l := leader{id: string(v.Members[i].ID), at: time.Now()}
	if l.id == v.Self {
		for _, m := range v.Members {
			l.members = append(l.members, string(m.ID))
		}
	}
	return l
}

// notReady says why a member is not ready.
func notReady(r PeerReport) error {
	if r.Ready {
		return nil
	}
	return fmt.Errorf("%s is not ready: %s", r.Member, cmp.Or(r.Trouble, "it does not say why"))
}

// PeerProbe returns a function that asks a member how it is, for the field Probe of
// cluster.Static. A member is healthy if it says that it is ready. If another member
// answers than the one that was asked, that is an error. The answer also tells whether
// the member leads; if it does not know who leads, that stays as it was. Path is the
// Config.PeerPath of the members; DefaultPeerPath if empty.
func PeerProbe(client *http.Client, path string) func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
	p := peer.NewPeers(client, path)
	return func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
		r, err := p.Report(ctx, m)
		if err != nil {
			return m, err
		}
		m.Healthy = r.Ready
		if r.Leader != "" {
			m.Leader = r.Leader == r.Member
		}
		return m, notReady(r)
	}
}
