package peer

import (
	"errors"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/backoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A source is the retry state of a member that may have the archive.
type source struct {
	fails   int
	after   time.Time // earliest time of the next request
	suspect int       // how often it contributed to a corrupt download
}

// suspectContributors makes the members that have sent part of a corrupt archive less preferred.
func (p *archiveReader) suspectContributors() {
	for id := range p.contributors {
		p.source(id).suspect++
		p.backOff(id, archive.ErrDigest)
	}
}

// source returns the retry state of the member id, and creates it if necessary.
func (p *archiveReader) source(id string) *source {
	if p.sources[id] == nil {
		p.sources[id] = &source{}
	}
	return p.sources[id]
}

// backOff delays the next request to the member id, which has failed with err. It reports whether that was a real
// failure, rather than a busy member asking for a delay.
func (p *archiveReader) backOff(id string, err error) bool {
	h := p.source(id)
	var no *api.Refusal
	if errors.As(err, &no) && no.Kind == api.Busy {
		// Obey the requested delay, with jitter.
		h.after = no.Until.Add(p.jitter(minRetryDelay))
		return false
	}
	wait := backoff.Delay(h.fails, minRetryDelay, maxRetryDelay)
	h.fails++
	h.after = time.Now().Add(wait/2 + p.jitter(wait/2))
	return true
}

// holdersAndPosition returns the members to ask for the archive, or an error if there are none. position is that of the
// record before they were listed, so a wait from there ends if another member reports the archive.
func (p *archiveReader) holdersAndPosition() (holders []cluster.Member, position tracking.Revision, err error) {
	_, position, err = p.Record.Wait(p.ctx, "") // with "", Wait returns at once
	if err != nil {
		return nil, position, err
	}

	holders, err = p.holders()
	if err == nil && len(holders) == 0 {
		err = errors.New("no member reports having it")
	}
	return holders, position, err
}

// tryHolders asks each of holders that is not in its backoff for the archive, until one sends it and p.body is set.
// Otherwise it returns when the first backoff ends, and the last failure, if any. A busy member is no failure.
func (p *archiveReader) tryHolders(holders []cluster.Member) (nextRound time.Time, failure error) {
	nextRound = time.Now().Add(maxRetryDelay)
	for _, holder := range holders {
		id := string(holder.ID)
		if inBackoff := time.Now().Before(p.source(id).after); !inBackoff {
			err := p.openFrom(holder)
			if err == nil || p.ctx.Err() != nil {
				break
			}
			if failed := p.backOff(id, err); failed {
				failure = err
			}
		}
		nextRound = earlier(nextRound, p.source(id).after)
	}
	return nextRound, failure
}

// holders returns the other members that should have the archive, in the order in which to ask them. The order is
// random to spread the load, but members that were involved in a corrupt download come last.
func (p *archiveReader) holders() ([]cluster.Member, error) {
	members, err := p.Cluster.Members(p.ctx)
	if err != nil {
		return nil, err
	}
	p.members = len(members) // pause waits longer in a larger cluster

	v := decide.View{Run: p.run}
	uploader := v.Uploader() // the uploader holds the archive even before its report shows that
	var found []cluster.Member
	for _, m := range members {
		if string(m.ID) == p.Self {
			continue
		}
		data, _, err := p.Record.Load(p.ctx, runstate.MemberKey(string(m.ID)))
		if err != nil {
			return nil, err
		}
		report, err := runstate.DecodeReport(data)
		if err != nil {
			return nil, err
		}
		if v.Holds(report) || string(m.ID) == uploader {
			found = append(found, m)
		}
	}

	p.rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	slices.SortStableFunc(found, func(a, b cluster.Member) int {
		return p.source(string(a.ID)).suspect - p.source(string(b.ID)).suspect
	})
	return found, nil
}
