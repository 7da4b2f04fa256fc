package fleet

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

const (
	maxOpen        = 4               // how many questions, and answers per member, are kept
	maxQuestionAge = 5 * time.Minute // after this the sender has died; allows for clock skew
)

// A question is a request to all other members, sent through the record.
type question struct {
	ID    string            `json:"id"`
	By    string            `json:"by"`
	At    time.Time         `json:"at"`
	Check *api.CheckOptions `json:"check,omitempty"`
	// EndBake is the run whose bake time is to end.
	EndBake string `json:"end_bake,omitempty"`
}

// stale reports whether the request q is so old that its sender has presumably died, and needs no answer.
func (q question) stale() bool { return time.Since(q.At) > maxQuestionAge }

type answer struct {
	ID string `json:"id"` // the ID of the question
	peer.Answer
}

// Check asks the other members to run their checks, and returns the answers by ID. It implements peer.Relay.
func (m *Member) Check(ctx context.Context, members []cluster.Member, opt api.CheckOptions) map[string]peer.Answer {
	return m.ask(ctx, members, question{Check: &opt})
}

// EndBake asks the other members to end their bake time, and returns the answers by ID. It implements peer.Relay.
func (m *Member) EndBake(ctx context.Context, members []cluster.Member) map[string]peer.Answer {
	return m.ask(ctx, members, question{EndBake: m.lastView().Run.ID})
}

// ask writes q to the record, waits for the other healthy members to answer, and returns the answers by ID. It stops
// waiting for a member that misses its heartbeats, and waits at most decide.SkipTimeout, as a run would.
func (m *Member) ask(ctx context.Context, members []cluster.Member, q question) map[string]peer.Answer {
	open := m.healthyPeers(members)
	answers := map[string]peer.Answer{}
	store := m.backend.Record()
	if len(open) == 0 {
		return answers
	}
	ctx, cancel := wait.Within(ctx, decide.SkipTimeout)
	defer cancel()
	q.ID, q.By, q.At = rand.Text(), m.id, time.Now().UTC()
	_, position, err := store.Wait(ctx, "")
	if err == nil {
		err = editList(ctx, store, keyAsk, func(all []question) []question { return append(slices.DeleteFunc(all, question.stale), q) })
	}
	if err != nil {
		for _, id := range open {
			answers[id] = peer.Answer{Error: "it could not be queried: " + err.Error()}
		}
		return answers
	}
	defer m.withdraw(ctx, q)
	for len(open) > 0 && ctx.Err() == nil {
		round, cancel := context.WithTimeout(ctx, time.Second)
		keys, now, err := store.Wait(round, position)
		if err == nil {
			position = now
		} else {
			<-round.Done()
		}
		cancel()
		healthy := open
		if members, err := m.Members(ctx); err == nil {
			healthy = m.healthyPeers(members)
		}
		open = slices.DeleteFunc(slices.Clone(open), func(id string) bool {
			if key := answerKey(id); err == nil && (keys == nil || slices.Contains(keys, key)) {
				all, _, _ := loadList[answer](ctx, store, key)
				if i := slices.IndexFunc(all, func(a answer) bool { return a.ID == q.ID }); i >= 0 {
					answers[id] = all[i].Answer
					return true
				}
			}
			_, found := slices.BinarySearch(healthy, id)
			return !found
		})
	}
	return answers
}

// withdraw removes q from the record, so that members that start later do not answer it.
func (m *Member) withdraw(ctx context.Context, q question) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = editList(ctx, m.backend.Record(), keyAsk, func(all []question) []question { // on error, q expires
		return slices.DeleteFunc(all, func(other question) bool { return other.ID == q.ID })
	})
}

// An answerer answers each question once. One goroutine uses it.
type answerer struct {
	member *Member
	known  []question // the questions seen at the last read
	all    sync.WaitGroup
}

// answerNew reads the requests that other members have written to the shared record, and starts a goroutine to answer
// each new one.
func (a *answerer) answerNew(ctx context.Context) error {
	all, _, err := loadList[question](ctx, a.member.backend.Record(), keyAsk)
	if err != nil {
		return err
	}
	for _, q := range all {
		if q.By != a.member.id && !q.stale() && !slices.ContainsFunc(a.known, func(k question) bool { return k.ID == q.ID }) {
			a.all.Go(func() { a.member.answer(ctx, q) })
		}
	}
	a.known = all
	return nil
}

// answer carries out another member's request q, and writes the result to the record.
func (m *Member) answer(ctx context.Context, q question) {
	a := answer{ID: q.ID}
	err := errors.New("it does not support that request")
	switch {
	case q.Check != nil:
		q.Check.Here = true
		var r api.CheckReport
		r, err = m.Parts.Check(ctx, *q.Check)
		a.Report = api.CheckReport{Ready: r.Ready, Checks: r.Checks, Rollback: r.Rollback}
	case q.EndBake != "":
		if r, failed := m.Record.Run(ctx); failed != nil || r.ID != q.EndBake {
			return
		}
		err = m.Parts.EndBake()
		m.refreshPeerReport(ctx)
	}
	if err != nil {
		a.Error = err.Error()
	}
	m.answering.Lock()
	defer m.answering.Unlock()
	err = editList(ctx, m.backend.Record(), answerKey(m.id), func(all []answer) []answer { return append(all, a) })
	if err != nil && ctx.Err() == nil {
		m.log.Warn("cannot answer another member", "asked_by", q.By, "error", err)
	}
}

// loadList reads the JSON list under key. A corrupt list counts as empty, because no decision depends on it.
func loadList[T any](ctx context.Context, store tracking.Store, key string) (all []T, rev tracking.Revision, err error) {
	data, rev, err := store.Load(ctx, key)
	if err == nil && json.Unmarshal(data, &all) != nil {
		all = nil
	}
	return all, rev, err
}

// editList applies edit to the JSON list under key, and retries on conflicts. It keeps the last maxOpen items, or fewer
// if they exceed the size limit of a value.
func editList[T any](ctx context.Context, store tracking.Store, key string, edit func([]T) []T) error {
	for {
		all, rev, err := loadList[T](ctx, store, key)
		if err != nil {
			return err
		}
		all = edit(all)
		var data []byte
		for keep := min(len(all), maxOpen); keep > 0 && err == nil && (data == nil || len(data) > tracking.MaxValue); keep-- {
			data, err = json.Marshal(all[len(all)-keep:])
		}
		if err == nil {
			_, err = store.Swap(ctx, key, rev, data)
		}
		if !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
}
