package requests

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// stateUnknown is the state of a member in a stale status, if only its report in the record could tell.
const stateUnknown = "unknown"

// A sighting is what a read of the record has shown. Its values are shared, and must not be modified.
type sighting struct {
	run     runstate.Run
	members []cluster.Member
	last    *runstate.LastWord // the result of this member's last turn
}

// Remember keeps the parts of v that a stale status shows.
func (h *Handler) Remember(v *decide.View) {
	h.seen.Store(&sighting{run: v.Run, members: v.Members, last: v.Reports[h.Self].Last})
}

// lastSeen returns what the last successful read has shown, which is nothing before the first.
func (h *Handler) lastSeen() sighting {
	if seen := h.seen.Load(); seen != nil {
		return *seen
	}
	return sighting{}
}

// statusOrStale returns the result of read. If an outage keeps read from succeeding, it cancels read, and returns a
// stale status together with a refusal.
func (h *Handler) statusOrStale(ctx context.Context,
	read func(context.Context) (api.Status, error)) (api.Status, error) {
	began := time.Now().UTC()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Look for an outage in the background while read runs. Finding one cancels read, which might hang otherwise.
	readFailed := make(chan struct{})
	result := make(chan *outage, 1)
	go func() {
		result <- h.awaitOutage(ctx, readFailed)
		cancel()
	}()

	status, err := read(ctx)
	if err == nil && ctx.Err() == nil {
		return status, nil
	}

	// read has failed or was cancelled. Closing readFailed tells the search to finish; it always sends one result.
	close(readFailed)
	found := <-result
	if found == nil { // there is no outage, so the result of read stands
		return status, err
	}
	refusal := h.refuseFor(found)
	return h.staleStatus(found, refusal, began), refusal
}

// refuseFor returns the error that accompanies the stale status of an outage.
func (h *Handler) refuseFor(found *outage) *api.Refusal {
	if h.Fleet != nil {
		return record.NoDatabase(h.Self, found.cause)
	}
	if !found.noQuorum {
		return &api.Refusal{Kind: api.Unavailable, Reason: reasons.RecordUnavailable, Member: h.Self, Err: found.cause,
			Message: h.Self + " cannot reach the record of the upgrade",
			Remedy:  "check the log of " + h.Self + ", and its connection to the database or the cluster"}
	}

	answering, voters := found.roll.countVoters()
	const message = "there is no quorum: %s reaches %d of %d voters, and %d are needed"
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.NoQuorum, Member: h.Self,
		Message: fmt.Sprintf(message, h.Self, answering, voters, cluster.Quorum(voters)),
		Remedy:  "start the other members, or restore the network to them"}
}

// staleStatus returns what this member knows during an outage, which it has observed since the given time. The status
// offers no actions.
func (h *Handler) staleStatus(found *outage, refusal *api.Refusal, since time.Time) api.Status {
	v := h.staleView(found)
	run := &v.Run
	s := api.Status{
		Schema:         api.StatusSchema,
		ObservedAt:     v.Now,
		ObservedBy:     h.Self,
		Stale:          true,
		Revision:       run.Rev,
		Product:        h.Started.Identity.Product,
		Status:         cmp.Or(string(run.Status), "none"),
		Phase:          statusof.NilIfEmpty(statusof.Phase(run)),
		FinalState:     statusof.NilIfEmpty(run.FinalState),
		Versions:       map[string]int{},
		Paused:         statusof.Pause(run),
		Transcript:     api.StatusTranscript{Total: run.Lines, Lines: append([]tracking.Line{}, run.Log...)},
		Actions:        []string{},
		ProgramPath:    h.Started.Program.Path,
		RollingRestart: run.Restart,
		Fleet:          statusof.Fleet(&v),
	}

	s.Waiting = &tracking.Waiting{Reason: refusal.Reason, Member: h.Self, Because: []string{}, Since: since,
		Message: refusal.Message, Do: refusal.Remedy}
	if refusal.Err != nil {
		s.Waiting.Message += ": " + refusal.Err.Error()
	}

	if run.ID != "" {
		s.Run = statusof.Run(&v)
		s.Run.BackTo = nil // it depends on the reports of all members
		if wasCancelled(run) {
			s.Run.Result = statusof.NilIfEmpty("cancelled")
		}
	}

	for _, m := range v.Members {
		member := h.staleMember(&v, m)
		s.Members = append(s.Members, member)
		if member.Version != "" {
			s.Versions[member.Version]++
		}
	}
	return s
}

// staleMember describes m during an outage. The state of another member is then known only if the run itself shows its
// turn or its failure.
func (h *Handler) staleMember(v *decide.View, m cluster.Member) api.StatusMember {
	member := statusof.Member(v, m)
	member.Silent = h.Peers.WhyUnreachable(m)
	member.Expected = ""

	shownByRun := v.Run.Turn(member.ID) != nil || member.State == string(tracking.TurnFailed)
	if v.Run.ID != "" && member.ID != h.Self && !shownByRun {
		member.State = stateUnknown
		member.Reason = nil
		member.Message = nil
	}
	return member
}

// staleView combines the last read of the record with the answers that the members gave during an outage. In a fleet
// nobody can be asked, so the members keep the health that they last had.
func (h *Handler) staleView(found *outage) decide.View {
	seen := h.lastSeen()
	v := decide.View{Self: h.Self, Boot: h.Started.BootID, Now: time.Now().UTC(), Fleet: h.Fleet != nil, Run: seen.run}
	v.Local.Version = h.Started.Identity.Version
	v.Local.Zone = h.Zone

	v.Reports = map[string]runstate.Report{h.Self: {Previous: h.Binaries.PreviousVersion(), Last: seen.last}}
	for id, r := range found.roll.reports {
		v.Reports[string(id)] = runstate.Report{
			Boot: r.Boot, Version: r.Version, Program: r.Program, Previous: r.Previous, Zone: r.Zone,
			Features: r.Features, FeaturesOf: r.Boot,
		}
	}

	if v.Fleet {
		v.Members = slices.Clone(seen.members)
		_, v.MinAvailable = h.Fleet.NotServing()
	} else {
		v.Members = slices.Clone(found.roll.members)
	}
	if len(v.Members) == 0 { // no membership is known, so list this member alone
		v.Members = []cluster.Member{{ID: cluster.MemberID(h.Self), Voter: true, Healthy: true}}
	}

	applyOutageToMembers(&v, found)
	return v
}

// applyOutageToMembers corrects the members in v for an outage, during which no leader is known. Outside a fleet,
// exactly the members that have answered are healthy.
func applyOutageToMembers(v *decide.View, found *outage) {
	for i := range v.Members {
		m := &v.Members[i]
		m.Leader = false
		if !v.Fleet {
			m.Healthy = found.roll.answered[m.ID]
		}
	}
}
