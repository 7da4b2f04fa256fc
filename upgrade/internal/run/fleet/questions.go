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
	// Restart is a rolling restart that is about to begin.
	Restart *tracking.Restart `json:"restart,omitempty"`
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

// CheckRestart asks the other members for their objections to want, and returns the answers by ID. It implements
// peer.Relay.
func (m *Member) CheckRestart(ctx context.Context, members []cluster.Member,
	want *tracking.Restart) map[string]peer.Answer {
	return m.ask(ctx, members, question{Restart: want})
}

// EndBake asks the other members to end their bake time, and returns the answers by ID. It implements peer.Relay.
func (m *Member) EndBake(ctx context.Context, members []cluster.Member) map[string]peer.Answer {
	return m.ask(ctx, members, question{EndBake: m.lastView().Run.ID})
}

// ask writes q to the record, waits for the other healthy members to answer, and returns the answers by ID. It stops
// waiting for a member that misses its heartbeats, and waits at most decide.SkipTimeout, as a run would.
func (m *Member) ask(ctx context.Context, members []cluster.Member, q question) map[string]peer.Answer {
	pending := m.healthyPeers(members)
	answers := map[string]peer.Answer{}
	if len(pending) == 0 {
		return answers
	}
	ctx, cancel := wait.Within(ctx, decide.SkipTimeout)
	defer cancel()

	q.ID = rand.Text()
	q.By = m.id
	q.At = time.Now().UTC()
	position, err := m.post(ctx, q)
	if err != nil {
		for _, id := range pending {
			answers[id] = peer.Answer{Error: "it could not be queried: " + err.Error()}
		}
		return answers
	}
	defer m.withdraw(ctx, q)

	for len(pending) > 0 && ctx.Err() == nil {
		var changed []string
		changed, position = m.awaitChanges(ctx, position)
		pending = m.collectAnswers(ctx, q, pending, changed, answers)
	}
	return answers
}

// collectAnswers adds to answers what the members in pending have answered to q, given the keys that have changed in
// the record. It returns the members to keep waiting for: those that have not answered, and are still healthy.
func (m *Member) collectAnswers(ctx context.Context, q question, pending, changed []string,
	answers map[string]peer.Answer) (stillPending []string) {
	healthy := pending // if the members cannot be listed, keep waiting for all
	if members, err := m.Members(ctx); err == nil {
		healthy = m.healthyPeers(members)
	}

	for _, id := range pending {
		if mayHaveChanged(changed, answerKey(id)) {
			if reply, found := m.readAnswer(ctx, id, q); found {
				answers[id] = reply
				continue
			}
		}
		if _, isHealthy := slices.BinarySearch(healthy, id); isHealthy {
			stillPending = append(stillPending, id)
		}
	}
	return stillPending
}

// post adds q to the open questions in the record, and drops stale ones. It returns the position of the record before
// that write, so that the caller misses no answer.
func (m *Member) post(ctx context.Context, q question) (tracking.Revision, error) {
	store := m.backend.Record()
	_, position, err := store.Wait(ctx, "")
	if err != nil {
		return "", err
	}
	return position, editList(ctx, store, keyAsk, func(all []question) []question {
		return append(slices.DeleteFunc(all, question.stale), q)
	})
}

// awaitChanges waits up to a second for changes of the record after the position since. It returns the changed keys, as
// tracking.Store.Wait does, and the new position. An error counts as a second without changes.
func (m *Member) awaitChanges(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	keys, position, err := m.backend.Record().Wait(ctx, since)
	if err != nil {
		<-ctx.Done()
		return []string{}, since // nil would mean that any key may have changed
	}
	return keys, position
}

// readAnswer returns the answer of the member id to q, and whether the record has one.
func (m *Member) readAnswer(ctx context.Context, id string, q question) (peer.Answer, bool) {
	all, _, _ := loadList[answer](ctx, m.backend.Record(), answerKey(id))
	for _, a := range all {
		if a.ID == q.ID {
			return a.Answer, true
		}
	}
	return peer.Answer{}, false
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
		known := slices.ContainsFunc(a.known, func(k question) bool { return k.ID == q.ID })
		if q.By != a.member.id && !q.stale() && !known {
			a.all.Go(func() { a.member.answer(ctx, q) })
		}
	}
	a.known = all
	return nil
}

// answer carries out another member's request q, and writes the result to the record.
func (m *Member) answer(ctx context.Context, q question) {
	reply := answer{ID: q.ID}
	var err error
	switch {
	case q.Check != nil:
		q.Check.Here = true // check only this machine, since every member gets the same question
		var report api.CheckReport
		report, err = m.Parts.Check(ctx, *q.Check)

		// The reply carries only the results, without the report's description of the cluster and the release.
		reply.Report = api.CheckReport{Ready: report.Ready, Checks: report.Checks, Rollback: report.Rollback}
	case q.Restart != nil:
		reply.Objection = m.Objection(ctx, q.Restart)
	case q.EndBake != "":
		// q.EndBake names a run. This member ends its bake time, and answers, only if it knows that run to be current.
		run, readErr := m.Record.Run(ctx)
		if readErr != nil || run.ID != q.EndBake {
			return
		}
		err = m.Parts.EndBake()
		m.refreshPeerReport(ctx) // the report describes the bake time
	default:
		err = errors.New("it does not support that request")
	}
	if err != nil {
		reply.Error = err.Error()
	}

	err = editList(ctx, m.backend.Record(), answerKey(m.id), func(all []answer) []answer { return append(all, reply) })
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
		data, err := encodeLatest(edit(all))
		if err != nil {
			return err
		}
		_, err = store.Swap(ctx, key, rev, data)
		if !errors.Is(err, tracking.ErrConflict) {
			return err
		}
	}
}

// encodeLatest encodes the last maxOpen items as a JSON list. It drops more of them, but never the last, until the list
// fits into a value. The result is nil if there are no items.
func encodeLatest[T any](items []T) (data []byte, err error) {
	for keep := min(len(items), maxOpen); keep > 0; keep-- {
		data, err = json.Marshal(items[len(items)-keep:])
		if err != nil || len(data) <= tracking.MaxValue {
			break
		}
	}
	return data, err
}
