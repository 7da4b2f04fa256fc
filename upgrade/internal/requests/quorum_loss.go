package requests

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A store may block until there is a leader, so a read alone cannot tell an outage from an election or a slow machine.
// This file finds that out while the read is waiting.

const (
	// surveyAfter is how long a read may take before the first survey begins.
	surveyAfter = 250 * time.Millisecond
	// surveyPause is the time between two surveys.
	surveyPause = 500 * time.Millisecond
	// surveyTime is how long the store and the other members have to answer a survey.
	surveyTime = 2 * time.Second
	// surveyRetry is the time between two attempts within a survey.
	surveyRetry = 200 * time.Millisecond
)

// An outage explains why this member cannot read the record.
type outage struct {
	noQuorum bool
	cause    error // the error of the store or the membership, unless noQuorum is set
	roll     rollCall
}

// awaitOutage surveys the cluster while the caller reads the record, and returns the first outage that it finds. The
// caller closes readFailed if its read fails. The result is nil if ctx is done, or if no outage explains that failure.
func (h *Handler) awaitOutage(ctx context.Context, readFailed <-chan struct{}) *outage {
	for pause := surveyAfter; ; pause = surveyPause {
		select {
		case <-ctx.Done():
			return nil
		case <-readFailed: // look for the cause at once
		case <-time.After(pause):
		}

		found := h.survey(ctx)
		if ctx.Err() != nil { // an interrupted survey proves nothing
			return nil
		}
		if found != nil {
			return found
		}

		// There is no outage. If the read has failed, the caller reports the read's own error. If the read is still
		// waiting, survey again.
		select {
		case <-readFailed:
			return nil
		default:
		}
	}
}

// survey returns the outage that keeps this member from reading the record, or nil if there is no evidence of one. An
// outage has to last for all of surveyTime.
func (h *Handler) survey(ctx context.Context) *outage {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()

	// The members of a fleet need no quorum, and reach each other only through the database.
	if h.Fleet != nil {
		if err := h.probeStore(ctx); err != nil {
			return &outage{cause: err}
		}
		return nil
	}

	// Probe the store while the members are asked. If a quorum answers, the store's result is not needed.
	storeResult := make(chan error, 1)
	go func() { storeResult <- h.probeStore(ctx) }()

	roll := h.callRoll(ctx)
	if roll.needsQuorum() && roll.hasQuorum() {
		return nil
	}

	// Here the quorum is missing, the cluster needs none, or the members are unknown.
	storeErr := <-storeResult
	switch {
	case storeErr == nil && roll.listErr == nil:
		// Both the store and the membership respond, so there is no outage.
		return nil
	case len(roll.members) == 0:
		// The members are unknown, so the membership's error is the cause.
		return &outage{cause: roll.listErr, roll: roll}
	case !roll.needsQuorum():
		// The cluster needs no quorum, so the store or the membership itself has failed.
		return &outage{cause: errors.Join(storeErr, roll.listErr), roll: roll}
	}

	// The members are known and need a quorum, but too few of them have answered.
	return &outage{noQuorum: true, roll: roll}
}

// probeStore reads one key until that succeeds. Once ctx is done, it returns the first error.
func (h *Handler) probeStore(ctx context.Context) error {
	var first error
	for {
		_, err := h.Record.Revision(ctx)
		if err == nil {
			return nil
		}
		if first == nil {
			first = err
		}
		if wait.For(ctx, surveyRetry) != nil {
			return first
		}
	}
}

// A rollCall records which members have answered at any time during a survey.
type rollCall struct {
	members []cluster.Member // from the membership, or else from the last read of the record
	listErr error            // why the membership has not listed them; nil if it has

	answered map[cluster.MemberID]bool
	reports  map[cluster.MemberID]peerapi.Report

	// undecided is set if a voter can be judged neither by the membership nor by a direct request.
	undecided bool
}

// callRoll finds out which members are up. It repeats its requests until a quorum has answered or ctx is done.
func (h *Handler) callRoll(ctx context.Context) rollCall {
	roll := rollCall{
		members:  h.lastSeen().members,
		answered: map[cluster.MemberID]bool{cluster.MemberID(h.Self): true},
		reports:  map[cluster.MemberID]peerapi.Report{},
	}

	everListed := false // the cluster backend has listed the members at least once
	for {
		// The cluster backend's list (the membership) may fail on a member that is cut off, and may show all members
		// as unhealthy during an election. So each member is also asked directly.
		listedMembers, err := h.askMembersAndMembership(ctx, &roll)

		if err == nil {
			everListed = true
			roll.setMembers(listedMembers) // also clears roll.listErr
			roll.undecided = h.cannotJudge(listedMembers)
		} else if !everListed && roll.listErr == nil {
			// Only a backend that has never responded counts as failed. Keep its first error.
			roll.listErr = err
		}

		if roll.hasQuorum() {
			return roll
		}
		if wait.For(ctx, surveyRetry) != nil {
			return roll
		}
	}
}

// askMembersAndMembership asks the members in roll for their reports, and adds their answers to roll. Concurrently, it
// asks the membership for its list of members, which it returns.
func (h *Handler) askMembersAndMembership(ctx context.Context, roll *rollCall) ([]cluster.Member, error) {
	var newReports map[cluster.MemberID]peerapi.Report
	var asking sync.WaitGroup
	asking.Go(func() { newReports = h.Peers.Answering(ctx, roll.members) })
	listedMembers, err := h.Cluster.Members(ctx)
	asking.Wait()

	maps.Copy(roll.reports, newReports)
	for id := range newReports {
		roll.answered[id] = true
	}
	return listedMembers, err
}

// cannotJudge reports whether nothing can be known about one of the voters in members. A membership that reports even
// the local member as unhealthy has not probed the others.
func (h *Handler) cannotJudge(members []cluster.Member) bool {
	if slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Healthy }) {
		return false
	}
	return slices.ContainsFunc(members, func(m cluster.Member) bool {
		return m.Voter && string(m.ID) != h.Self && !h.Peers.CanAsk(m)
	})
}

// setMembers records a successful answer of the membership.
func (r *rollCall) setMembers(members []cluster.Member) {
	r.members = members
	r.listErr = nil
	for _, m := range members {
		if m.Healthy {
			r.answered[m.ID] = true
		}
	}
}

// needsQuorum reports whether the members are known to depend on a majority of their voters.
func (r *rollCall) needsQuorum() bool {
	return len(r.members) > 0 && r.members[0].MinAvailable == 0
}

// hasQuorum reports whether a majority of the voters has answered, or may have.
func (r *rollCall) hasQuorum() bool {
	if len(r.members) == 0 {
		return false
	}
	answering, voters := r.countVoters()
	return r.undecided || voters == 0 || answering >= cluster.Quorum(voters)
}

// countVoters returns the number of voters that have answered, and of all voters.
func (r *rollCall) countVoters() (answering, voters int) {
	for _, m := range r.members {
		if !m.Voter {
			continue
		}
		voters++
		if r.answered[m.ID] {
			answering++
		}
	}
	return answering, voters
}
