package upgrade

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

// remember keeps the parts of v that a stale status shows.
func (o *Orchestrator) remember(v *decide.View) {
	o.seen.Store(&sighting{run: v.Run, members: v.Members, last: v.Reports[o.self].Last})
}

// lastSeen returns what the last successful read has shown, which is nothing before the first.
func (o *Orchestrator) lastSeen() sighting {
	if seen := o.seen.Load(); seen != nil {
		return *seen
	}
	return sighting{}
}

// statusOrStale returns the result of read. If an outage keeps read from succeeding, it cancels read, and returns a
// stale status together with a refusal.
func (o *Orchestrator) statusOrStale(ctx context.Context, read func(context.Context) (Status, error)) (Status, error) {
	began := time.Now().UTC()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Look for an outage in the background while read runs. Finding one cancels read, which might hang otherwise.
	readFailed := make(chan struct{})
	result := make(chan *outage, 1)
	go func() {
		result <- o.awaitOutage(ctx, readFailed)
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
	refusal := o.refuseFor(found)
	return o.staleStatus(found, refusal, began), refusal
}

// refuseFor returns the error that accompanies the stale status of an outage.
func (o *Orchestrator) refuseFor(found *outage) *Refusal {
	if o.fleet != nil {
		return record.NoDatabase(o.self, found.cause)
	}
	if !found.noQuorum {
		return &Refusal{Kind: Unavailable, Reason: reasons.RecordUnavailable, Member: o.self, Err: found.cause,
			Message: o.self + " cannot reach the record of the upgrade",
			Remedy:  "check the log of " + o.self + ", and its connection to the database or the cluster"}
	}

	answering, voters := found.roll.countVoters()
	const message = "there is no quorum: %s reaches %d of %d voters, and %d are needed"
	return &Refusal{Kind: Unavailable, Reason: reasons.NoQuorum, Member: o.self,
		Message: fmt.Sprintf(message, o.self, answering, voters, cluster.Quorum(voters)),
		Remedy:  "start the other members, or restore the network to them"}
}

// staleStatus returns what this member knows during an outage, which it has observed since the given time. The status
// offers no actions.
func (o *Orchestrator) staleStatus(found *outage, refusal *Refusal, since time.Time) Status {
	v := o.staleView(found)
	run := &v.Run
	s := Status{
		Schema:         api.StatusSchema,
		ObservedAt:     v.Now,
		ObservedBy:     o.self,
		Stale:          true,
		Revision:       run.Rev,
		Product:        o.started.Identity.Product,
		Status:         cmp.Or(string(run.Status), "none"),
		Phase:          statusof.NilIfEmpty(statusof.Phase(run)),
		FinalState:     statusof.NilIfEmpty(run.FinalState),
		Versions:       map[string]int{},
		Paused:         statusof.Pause(run),
		Transcript:     api.StatusTranscript{Total: run.Lines, Lines: append([]tracking.Line{}, run.Log...)},
		Actions:        []string{},
		ProgramPath:    o.started.Program.Path,
		RollingRestart: run.Restart,
		Fleet:          statusof.Fleet(&v),
	}

	s.Waiting = &tracking.Waiting{Reason: refusal.Reason, Member: o.self, Because: []string{}, Since: since,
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
		member := o.staleMember(&v, m)
		s.Members = append(s.Members, member)
		if member.Version != "" {
			s.Versions[member.Version]++
		}
	}
	return s
}

// staleMember describes m during an outage. The state of another member is then known only if the run itself shows its
// turn or its failure.
func (o *Orchestrator) staleMember(v *decide.View, m cluster.Member) StatusMember {
	member := statusof.Member(v, m)
	member.Silent = o.peers.WhyUnreachable(m)
	member.Expected = ""

	shownByRun := v.Run.Turn(member.ID) != nil || member.State == string(tracking.TurnFailed)
	if v.Run.ID != "" && member.ID != o.self && !shownByRun {
		member.State = stateUnknown
		member.Reason = nil
		member.Message = nil
	}
	return member
}

// staleView combines the last read of the record with the answers that the members gave during an outage. In a fleet
// nobody can be asked, so the members keep the health that they last had.
func (o *Orchestrator) staleView(found *outage) decide.View {
	seen := o.lastSeen()
	v := decide.View{Self: o.self, Boot: o.started.BootID, Now: time.Now().UTC(), Fleet: o.fleet != nil, Run: seen.run}
	v.Local.Version = o.started.Identity.Version
	v.Local.Zone = o.c.Zone

	v.Reports = map[string]runstate.Report{o.self: {Previous: o.binaries.PreviousVersion(), Last: seen.last}}
	for id, r := range found.roll.reports {
		v.Reports[string(id)] = runstate.Report{
			Boot: r.Boot, Version: r.Version, Program: r.Program, Previous: r.Previous, Zone: r.Zone,
			Features: r.Features, FeaturesOf: r.Boot,
		}
	}

	if v.Fleet {
		v.Members = slices.Clone(seen.members)
		_, v.MinAvailable = o.fleet.NotServing()
	} else {
		v.Members = slices.Clone(found.roll.members)
	}
	if len(v.Members) == 0 { // no membership is known, so list this member alone
		v.Members = []cluster.Member{{ID: cluster.MemberID(o.self), Voter: true, Healthy: true}}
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
