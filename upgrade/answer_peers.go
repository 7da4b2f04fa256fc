package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/compat"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// peerReadyTimeout is how long PeerReport waits for the Ready hook. The requesting member waits only one second.
const peerReadyTimeout = 700 * time.Millisecond

// PeerReport returns this member's version, readiness and other local state. Package httpapi serves it to the other
// members. It waits less than a second for [Config.Ready], and caches that result briefly, so frequent calls are cheap.
func (o internalOperations) PeerReport(ctx context.Context) (peerapi.Report, error) {
	report, err := o.machineReport(ctx)
	if err != nil {
		return report, record.Unavailable(err)
	}

	readyErr := o.health.ReadyWithin(ctx, peerReadyTimeout)
	if ctx.Err() != nil {
		return report, record.Unavailable(context.Cause(ctx))
	}
	if readyErr == nil {
		report.Ready = true
	} else {
		report.Trouble = readyErr.Error()
		report.Ready = o.health.Waived() // a run that waives readiness must not wait for this member
		report.ReadyTimedOut = errors.Is(readyErr, health.ErrTimedOut)
	}

	// A shutdown overrides the result of the hook.
	if o.life.ShuttingDown() != nil {
		report.Stopping = true
		report.Ready = false
		report.Trouble = "it is shutting down"
	}

	report.OutputOf, report.Output = o.output.Get()
	if o.fleet == nil { // the members of a fleet do not report this field
		report.Uptime = time.Since(o.started.At)
	}
	report.BadTLSFiles = o.peers.HasBadTLSFiles(&o.started.Certificates)
	report.Leader, report.Members = o.peers.Leader()
	report.Room = o.staging.FreeSpace(ctx)
	report.At = time.Now().UTC()
	report.OnTrial = o.started.OnTrial()
	return report, nil
}

// machineReport returns the seldom-changing part of the report that other members request from this one: localReport,
// plus the state of the binary, journal and data on disk. It does not call the Ready hook.
func (o *Orchestrator) machineReport(ctx context.Context) (peerapi.Report, error) {
	report := o.localReport()
	if broken := o.started.Journal.Now().Broken; broken != nil {
		report.Journal = broken.Error()
	}
	report.Data = o.data.Status()
	report.DataObstacle = o.checker.DataObstacle(ctx)

	// The other fields describe the binary's file, so they stay empty if its path is unknown.
	if o.started.Program.Path == "" {
		return report, nil
	}
	digest, digestErr := o.started.Program.Digest(ctx)
	if digestErr == nil {
		report.Program = string(digest)
		report.AtPath = o.binaries.AtPath(ctx)
		report.NoWayBack = o.fleet == nil && o.started.Irreversible(digest)
	}
	if report.Packaged {
		installed, _ := o.binaries.InstalledDigest(ctx) // AtPath shows that it is missing or unreadable
		report.Installed = string(installed)
	}
	return report, digestErr // even with an error, the report has all the fields that do not need the digest
}

// localReport returns the fields of a PeerReport that this process already knows, without querying anything.
func (o *Orchestrator) localReport() peerapi.Report {
	journal := o.started.Journal.Now()
	report := peerapi.Report{
		Member:          o.self,
		Zone:            o.c.Zone,
		Boot:            o.started.BootID,
		Version:         o.started.Identity.Version,
		Platform:        o.started.Platform().String(),
		Previous:        o.binaries.PreviousVersion(),
		Revoked:         o.trust.Revoked(),
		Reads:           []int{runstate.Format},
		Writes:          runstate.Format,
		Features:        compat.MemberFeatures(),
		Floor:           journal.Floor,
		Bake:            o.bake.Status(),
		Feed:            o.feed.Report(),
		ProgramPath:     o.started.Program.Path,
		Setback:         o.bake.Setback(),
		Observation:     o.bake.Observation(),
		Vouches:         o.checker.Vouches(),
		Old:             o.old.Running(),
		Damaged:         o.integrity.Damaged(),
		Restore:         o.integrity.Restore(),
		FailsRequests:   len(o.canary.OnlyFailing()) > 0,
		Packaged:        o.isPackaged(),
		CommittingSince: o.turn.CommittingSince(),
		Startable:       o.c.Startable != nil && !slices.Contains(o.c.SkipChecks, api.CheckNextStart),
	}

	for _, failed := range journal.Failed {
		report.Failed = append(report.Failed, failed.Version)
	}
	if o.fleet == nil { // a fleet has the outcomes of its releases instead
		for _, observer := range journal.Observers {
			report.Ran = append(report.Ran, observer.Version)
		}
	}
	return report
}

// isPackaged reports whether this member allows a restart into a binary that something else has installed.
func (o *Orchestrator) isPackaged() bool { return o.c.packaged && o.fleet == nil }

// PeerLook makes this member reread the shared record. Other members request it through package httpapi after they have
// changed the record. It is only a wake-up call and authorizes nothing. Until the record is read, PeerReport names no
// leader.
func (o internalOperations) PeerLook(context.Context) error {
	o.peers.InvalidateLeader()
	o.record.Wake()
	o.feed.Wake()
	return nil
}

// PeerQuestion handles another member's query about this member's replication progress, checksum and leadership. Query
// and response are JSON objects that only members interpret.
//
// A member that is shutting down refuses with the reason ServerEnds, so that the others stop relying on it.
func (o internalOperations) PeerQuestion(ctx context.Context, question json.RawMessage) (json.RawMessage, error) {
	var q peer.Question
	if err := json.Unmarshal(question, &q); err != nil {
		return nil, &Refusal{Kind: Invalid, Reason: reasons.BadRequest, Err: err,
			Message: "the body is not a question of a member", Remedy: "leave this route to the members"}
	}
	if err := o.life.ShuttingDown(); err != nil {
		return nil, err
	}

	// The leader attaches its traffic baseline to q. Store that, in case this member becomes the next leader.
	o.successor.Answer(q)

	if q.Progress {
		if err := o.confirmProgress(ctx); err != nil {
			return nil, record.Unavailable(err)
		}
	}

	reply := peer.Reply{
		Boot:     o.started.BootID,
		Version:  o.started.Identity.Version,
		Standing: o.standing(),
		Traffic:  o.successor.Baseline(q.Baseline),
		Outage:   int(o.canary.Outage()),
		Failed:   o.successor.FailedVersions(),
	}
	if q.Restart != nil {
		reply.Objection = o.rolling.Objection(ctx, q.Restart)
	}
	if err := o.integrity.Answer(ctx, q, &reply); err != nil {
		return nil, &Refusal{Kind: Unavailable, Reason: reasons.PeerFailed, Err: err,
			Message: "no checksum: " + err.Error(), Remedy: "look at the log of " + o.self}
	}
	return json.Marshal(reply)
}

// confirmProgress checks this member's replication progress. A shutdown that has begun during the check overrides its
// result.
func (o *Orchestrator) confirmProgress(ctx context.Context) error {
	progressErr := o.progress.Check(ctx)
	if err := o.life.ShuttingDown(); err != nil {
		return err
	}
	return progressErr
}

// PeerProbe returns a health probe for the Probe field of [cluster.Static]. The probe uses client to request a member's
// report at path, which is the members' [Config.PeerPath], or [DefaultPeerPath] if empty.
//
// The member counts as healthy if it reports that it is ready. The probe also updates its Leader field, unless the
// member knows no leader. A response from a different member is an error.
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

// PeerBlob opens the archive with digest d for another member to download, and returns its size. The caller must close
// the reader. Only the archive that the shared record refers to can be opened.
//
// At most [Config.UploadSlots] readers are open at a time. A caller that would wait too long gets a [*Refusal] of kind
// [Busy], and should try another member.
func (o internalOperations) PeerBlob(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	return o.staging.Serve(ctx, d)
}
