package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
)

const (
	askTime  = 2 * time.Second // for the reports of all others
	lookTime = time.Second     // for a hint to them
)

// An answer is what a member says of itself, or why it does not.
type answer struct {
	m   cluster.Member
	r   PeerReport
	err error
}

// askAll asks every member of v for its report, in the order of v.
func (o *Orchestrator) askAll(ctx context.Context, v decide.View) []answer {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers := make([]answer, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		answers[i].m = m
		if string(m.ID) == o.self {
			answers[i].r.Reads = []int{tracking.Format}
			continue
		}
		all.Go(func() { answers[i].r, answers[i].err = o.peers.Report(ctx, m) })
	}
	all.Wait()
	return answers
}

// othersAnswer refuses unless every other member answers and reads the record as it is
// written here: nothing is put on record before.
func (o *Orchestrator) othersAnswer(ctx context.Context, v decide.View) error {
	return o.othersTake(ctx, v, 0)
}

// othersTake is othersAnswer, and refuses as well if one of them has no room for an
// archive of size bytes.
func (o *Orchestrator) othersTake(ctx context.Context, v decide.View, size int64) error {
	if v.Alone() {
		return nil
	}
	if o.peers.HTTP == nil {
		return peer.NoPeerClient()
	}
	answers := o.askAll(ctx, v)
	var away, old, closed []string
	var why error
	for _, a := range answers {
		var no *Refusal
		switch id := string(a.m.ID); {
		case errors.As(a.err, &no) && no.Kind == NotFound:
			old, why = append(old, id), fmt.Errorf("%w below %s", a.err, o.peers.Path)
		case errors.As(a.err, &no) && no.Kind == Forbidden:
			closed, why = append(closed, id), a.err
		case a.err != nil:
			away, why = append(away, id), a.err
			if plain := o.peers.Silent(a.m); plain != "" {
				why = errors.New(plain)
			}
		case !slices.Contains(a.r.Reads, tracking.Format):
			old = append(old, id)
		}
	}
	for _, ids := range [][]string{away, old, closed} {
		slices.Sort(ids)
	}
	switch {
	case len(away) > 0:
		return &Refusal{Kind: NotReady, Reason: "MemberUnhealthy", Member: away[0], Err: why,
			Message: strings.Join(away, " ") + " does not answer; nothing begins before all members do",
			Remedy:  "bring it back, or remove it from the cluster" + decide.OrWithout("try again with", away...)}
	case len(closed) > 0:
		return &Refusal{Kind: NotReady, Reason: "PeerForbidden", Member: closed[0], Err: why,
			Message: strings.Join(closed, " ") + " does not take the credentials of " + o.self,
			Remedy:  "see that the credentials of Config.PeerClient have the right \"peer\" on all members"}
	case len(old) > 0:
		return &Refusal{Kind: NotReady, Reason: "RecordFormat", Member: old[0], Err: why,
			Message: fmt.Sprintf("%s does not read records of format %d, which are written here", strings.Join(old, " "), tracking.Format),
			Remedy:  "bring it to this release by hand first: the first release with upgrades in it, or with a new record, is rolled by hand"}
	}
	return roomOn(answers, size)
}

// othersRoom refuses if another member of v says that its disk has no room for need
// bytes. Those that say nothing look for themselves.
func (o *Orchestrator) othersRoom(ctx context.Context, v decide.View, need int64) error {
	if v.Alone() || o.peers.HTTP == nil {
		return nil
	}
	return roomOn(o.askAll(ctx, v), need)
}

func roomOn(answers []answer, need int64) error {
	var lack []string
	member := ""
	for _, a := range answers {
		room := a.r.Room
		if a.err != nil || room == nil || room.Most >= need {
			continue
		}
		member = cmp.Or(member, string(a.m.ID))
		lack = append(lack, fmt.Sprintf("%s can take %s (%s free there, and a reserve is left to the server)",
			a.m.ID, humanize.Bytes(room.Most), humanize.Bytes(room.Free)))
	}
	if len(lack) == 0 {
		return nil
	}
	return &Refusal{Kind: NoSpace, Reason: "StoreFull", Member: member,
		Message: fmt.Sprintf("the archive needs %s on every member, and %s; nothing was kept", humanize.Bytes(need), strings.Join(lack, ", ")),
		Remedy:  "free space there, or remove what the archive need not have; then send it again"}
}

// hint makes the other members look at the record, where that does not tell
// them by itself.
func (o *Orchestrator) hint(ctx context.Context, v decide.View) {
	if v.Alone() || o.peers.HTTP == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookTime)
	go func() {
		defer cancel()
		var all sync.WaitGroup
		defer all.Wait()
		for _, m := range v.Members {
			if string(m.ID) != o.self {
				all.Go(func() { _ = o.peers.Look(ctx, m) }) // it is only a hint
			}
		}
	}()
}
