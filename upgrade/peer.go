package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// peerReadyTimeout is how long a report waits for the Ready hook: the member that asks waits a second.
const peerReadyTimeout = 700 * time.Millisecond

// PeerReport says what this member is, and whether it is ready. It waits less than a
// second for the Ready hook of the application. An answer of the hook is used again for a
// moment, so that frequent calls cost little.
func (o *Orchestrator) PeerReport(ctx context.Context) (PeerReport, error) {
	r, err := o.machineReport(ctx)
	if err != nil {
		return r, record.Unavailable(err)
	}
	switch err := o.health.ReadyWithin(ctx, peerReadyTimeout); {
	case ctx.Err() != nil:
		return r, record.Unavailable(context.Cause(ctx))
	case err != nil:
		r.Trouble, r.Ready, r.ReadyTimedOut = err.Error(), o.health.Waived(), errors.Is(err, health.ErrTimedOut)
	default:
		r.Ready = true
	}
	r.OutputOf, r.Output = o.output.Get()
	if o.fleet == nil {
		r.Route = o.successor.Route()
	}
	r.Leader, r.Members = o.peers.Leader()
	r.Room, r.At, r.OnTrial = o.staging.FreeSpace(ctx), time.Now().UTC(), o.started.OnTrial()
	return r, nil
}

// machineReport is the part of PeerReport that seldom changes.
func (o *Orchestrator) machineReport(ctx context.Context) (PeerReport, error) {
	s, r := o.started, o.localReport()
	if broken := s.Ledger.Now().Broken; broken != nil {
		r.Journal = broken.Error()
	}
	if r.Data = o.data.Status(); s.Program.Path == "" {
		return r, nil
	}
	digest, err := s.Program.Digest(ctx)
	if err == nil {
		r.Program, r.AtPath = string(digest), o.binaries.AtPath(ctx)
		r.NoWayBack = o.fleet == nil && s.Ledger.Now().Irreversible(digest)
	}
	return r, err
}

// localReport is the part of PeerReport that this process knows without asking.
func (o *Orchestrator) localReport() PeerReport {
	s, j := o.started, o.started.Ledger.Now()
	r := PeerReport{
		Member: o.self, Zone: o.c.Zone, Boot: s.BootID, Version: s.Identity.Version, Platform: s.Platform().String(),
		Previous: o.binaries.PreviousVersion(), Revoked: o.trust.Revoked(),
		Reads: []int{tracking.Format}, Writes: tracking.Format, Features: decide.Features(),
		Floor: j.Floor, Bake: o.bake.Status(), Feed: o.feed.Report(), ProgramPath: s.Program.Path,
		Setback: o.bake.Setback(), Old: o.old.Running(), Damaged: o.integrity.Damaged(),
	}
	for _, failed := range j.Failed {
		r.Failed = append(r.Failed, failed.Version)
	}
	return r
}

// Healthy returns nil if this member should get clients: Run has begun, the Ready hook agrees, and in a fleet
// its program is not too old for the shared data. The error is a *Refusal with the reason Outdated in that case.
// Use it for the health check of a load balancer: frequent calls share one call of the hook.
func (o *Orchestrator) Healthy(ctx context.Context) error {
	if o.fleet != nil {
		o.started.Gate.Used.Store(true)
		if err := o.fleet.InService(); err != nil {
			return err
		}
	}
	return o.health.Ready(ctx)
}

// PeerLook makes this member read the record again; until it has, its PeerReport names no
// leader. It permits nothing.
func (o *Orchestrator) PeerLook(context.Context) error {
	o.peers.InvalidateLeader()
	o.record.Wake()
	o.feed.Wake()
	return nil
}

// PeerQuestion answers another member's question about the replica and the leadership of this one. Question and answer
// are JSON objects that only members interpret. Without this method in the Upgrader of an httpapi.Handler, the other
// members can neither check the progress of this one nor compare replicas with it.
func (o *Orchestrator) PeerQuestion(ctx context.Context, question json.RawMessage) (json.RawMessage, error) {
	var q peer.Question
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, &Refusal{Kind: Invalid, Reason: reasons.BadRequest, Err: err,
			Message: "the body is not a question of a member", Remedy: "leave this route to the members"}
	}
	o.successor.Answer(q)
	if q.Progress {
		if err := o.progress.Check(ctx); err != nil {
			return nil, record.Unavailable(err)
		}
	}
	r := peer.Reply{Boot: o.started.BootID, Version: o.started.Identity.Version, Standing: o.standing()}
	r.Traffic = o.successor.Baseline(q.Baseline)
	if err := o.integrity.Answer(ctx, q, &r); err != nil {
		return nil, &Refusal{Kind: Unavailable, Reason: reasons.PeerFailed, Err: err,
			Message: "no checksum: " + err.Error(), Remedy: "look at the log of " + o.self}
	}
	return json.Marshal(r)
}

// PeerProbe returns a function that asks a member how it is, for the field Probe of
// cluster.Static. A member is healthy if it says that it is ready. If another member
// answers than the one that was asked, that is an error. The answer also tells whether
// the member leads; if it does not know who leads, that stays as it was. Path is the
// Config.PeerPath of the members; DefaultPeerPath if empty.
func PeerProbe(client *http.Client, path string) func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
	p := peer.NewClient(client, path)
	return func(ctx context.Context, m cluster.Member) (cluster.Member, error) {
		r, err := p.Report(ctx, m)
		if err != nil {
			return m, err
		}
		m.Healthy = r.Ready
		if r.Leader != "" {
			m.Leader = r.Leader == r.Member
		}
		if err := peer.NotReady(r); err != nil {
			return m, fmt.Errorf("%s is not ready: %w", r.Member, err)
		}
		return m, nil
	}
}

// PeerBlob opens the archive d for another member, and returns its size. Only the archive
// that the record names can be opened. At most Config.UploadSlots are open at a time. A
// caller that would wait too long gets a *Refusal of kind Busy, and tries another member.
// The caller must close the reader.
func (o *Orchestrator) PeerBlob(ctx context.Context, d archive.Digest) (r io.ReadSeekCloser, size int64, err error) {
	return o.staging.Serve(ctx, d)
}
