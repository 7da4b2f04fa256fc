package raftcluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/tracking"
)

// A StoreConfig configures a [Store] for [NewStore]. Member and Machine are required.
type StoreConfig struct {
	// Member is the local member, through which the Store reaches raft and the leader.
	Member *Member

	// Machine holds the stored values. It must be the one that the application's state machine embeds.
	Machine *Machine

	// Wrap encodes a command of the Store as an entry of the application's raft log. The application's state machine
	// must recognize such entries, unwrap them and call [Machine.Apply]. If Wrap is nil, the command itself is the
	// entry.
	Wrap func(command []byte) []byte

	extensions []byte // raft.Log.Extensions of the proposed entries
}

// A Store implements [tracking.Store] on a raft log. Each member creates one with [NewStore], for its own [Machine].
// Load and Swap are forwarded to the leader through [Config.Call], whereas Wait watches the local Machine.
//
// Load and Swap wait during elections, until ctx is done. If the leader is lost before it reports the result of a Swap,
// the Swap is proposed again with the same ID. It is applied only once, and returns its original result. If hundreds of
// other swaps intervene, that result is forgotten and the retry reports [tracking.ErrConflict].
type Store struct {
	c     StoreConfig
	id    [16]byte // random ID of this Store in this process
	swaps atomic.Uint64
	boot  string // prefix of id that marks the positions returned by Wait
}

// NewStore returns the Store of c.Member, which can have only one. The error wraps
// fs.ErrInvalid if a field is missing, and fs.ErrExist if there is a Store already.
func NewStore(c StoreConfig) (*Store, error) {
	if c.Member == nil || c.Machine == nil {
		return nil, fmt.Errorf("raftcluster: StoreConfig.Member and Machine are required: %w", fs.ErrInvalid)
	}
	if c.Wrap == nil {
		c.Wrap = func(command []byte) []byte { return command }
	}
	s := &Store{c: c}
	rand.Read(s.id[:]) // never fails
	s.boot = fmt.Sprintf("%x", s.id[:8])
	if !c.Member.store.CompareAndSwap(nil, s) {
		return nil, fmt.Errorf("raftcluster: store of %s: %w", c.Member.c.Local, fs.ErrExist)
	}
	c.Machine.setStartSnapshot(lastSnapshot(c.Member.c.Raft))
	return s, nil
}

// Load reads the value of key and its revision from the leader. It returns nil and "" if the key was never written. See
// [tracking.Store].
func (s *Store) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if ctx.Err() != nil {
		return nil, "", fmt.Errorf("raftcluster: load %s: %w", key, context.Cause(ctx))
	}
	if err := tracking.Check(key, nil); err != nil {
		return nil, "", err
	}
	reply, err := s.c.Member.onLeader(ctx, append([]byte{wireVersion, askLoad}, key...))
	if err != nil {
		return nil, "", fmt.Errorf("raftcluster: load %s: %w", key, err)
	}
	rev, n := binary.Uvarint(reply)
	if n <= 0 {
		return nil, "", fmt.Errorf("raftcluster: load %s: the leader answered %d bytes that are not a value", key, len(reply))
	}
	if rev == 0 {
		return nil, "", nil
	}
	return append([]byte{}, reply[n:]...), revision(rev), nil
}

// load serves a Load request on the leader, and returns the encoded revision and value.
func (s *Store) load(ctx context.Context, key string) ([]byte, error) {
	if err := tracking.Check(key, nil); err != nil {
		return nil, fmt.Errorf("%w; %w", err, errRefused)
	}
	if _, err := s.c.Member.syncAsLeader(ctx); err != nil {
		return nil, err
	}
	v, _, err := s.c.Machine.load(key)
	if err != nil {
		return nil, fmt.Errorf("the leader %s: %w", s.c.Member.c.Local, err)
	}
	return append(binary.AppendUvarint(nil, v.rev), v.data...), nil
}

// Swap replaces the value of key through the raft log if its revision is old, and returns the new revision. See
// [tracking.Store].
func (s *Store) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if ctx.Err() != nil {
		return "", fmt.Errorf("raftcluster: swap %s: %w", key, context.Cause(ctx))
	}
	if err := tracking.Check(key, value); err != nil {
		return "", err
	}

	expected, ok := expectedCounter(old)
	if !ok {
		return "", fmt.Errorf("raftcluster: swap %s: %q is not a revision of this store: %w",
			key, old, tracking.ErrConflict)
	}
	swap := command{id: s.nextCommandID(), key: key, old: expected, value: value}

	reply, err := s.c.Member.onLeader(ctx, append([]byte{wireVersion, askSwap}, swap.encode()...))
	if err != nil {
		return "", fmt.Errorf("raftcluster: swap %s: %w", key, err)
	}
	rev, n := binary.Uvarint(reply)
	if n <= 0 {
		return "", fmt.Errorf("raftcluster: swap %s: the leader answered %d bytes that are not a revision", key, len(reply))
	}
	return revision(rev), nil
}

// expectedCounter returns the number that the revision old stands for, or 0 if old is empty, which means that the key
// must not exist yet. ok is false if this store cannot have issued old: it issues only positive numbers, each in
// exactly one spelling.
func expectedCounter(old tracking.Revision) (counter uint64, ok bool) {
	if old == "" {
		return 0, true
	}
	counter, err := strconv.ParseUint(string(old), 10, 64)
	if err != nil || counter == 0 || revision(counter) != old {
		return 0, false
	}
	return counter, true
}

// nextCommandID returns a new ID for a swap: the Store's ID followed by a counter. The ID lets the Machine apply the
// swap only once, however often it is proposed.
func (s *Store) nextCommandID() commandID {
	var id commandID
	copy(id[:], s.id[:])
	binary.BigEndian.PutUint64(id[len(s.id):], s.swaps.Add(1))
	return id
}

// propose serves a Swap request on the leader: it commits the command in data, and returns the encoded new revision.
// Commands that this library version does not know never reach the log.
func (s *Store) propose(ctx context.Context, data []byte) ([]byte, error) {
	m := s.c.Member
	swap, err := decodeCommand(data)
	if err == nil {
		err = tracking.Check(swap.key, swap.value)
	}
	if err != nil {
		return nil, fmt.Errorf("the leader %s: %w; %w", m.c.Local, err, errRefused)
	}

	// Ignore the value: load is called because it fails if the leader's copy of the record may be incomplete.
	if _, _, err := s.c.Machine.load(swap.key); err != nil {
		return nil, fmt.Errorf("the leader %s: %w", m.c.Local, err)
	}
	if !m.leads() {
		return nil, fmt.Errorf("%s does not lead: %w", m.c.Local, errAgain)
	}
	return s.commitSwap(ctx, data)
}

// commitSwap appends the encoded command in data to the raft log, and waits until the state machine has applied it. It
// returns the encoded new revision.
func (s *Store) commitSwap(ctx context.Context, data []byte) ([]byte, error) {
	m := s.c.Member
	entry := raft.Log{Data: s.c.Wrap(bytes.Clone(data)), Extensions: s.c.extensions}
	var future raft.ApplyFuture
	apply := func() raft.Future {
		future = m.c.Raft.ApplyLog(entry, enqueueTime)
		return future
	}
	if err := m.wait(ctx, apply); err != nil {
		return nil, err
	}

	result, ok := future.Response().(outcome)
	if !ok {
		return nil, fmt.Errorf("the state machine of %s returned %T, not what Machine.Apply returned: %w",
			m.c.Local, future.Response(), errRefused)
	}
	if result.err != nil {
		return nil, result.err
	}
	return binary.AppendUvarint(nil, result.rev), nil
}

// Wait blocks until a value has changed after the position since. It returns the changed keys and the next position.
// See [tracking.Store].
//
// It also returns when the local member gains or loses leadership, or learns of another leader, so that a new leader
// acts at once. A [Machine] that has met a command in a newer format cannot detect changes, and Wait then returns every
// second.
func (s *Store) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	seen, known := s.parsePosition(since)
	began := time.Now()
	for {
		if ctx.Err() != nil {
			return nil, "", fmt.Errorf("raftcluster: wait: %w", context.Cause(ctx))
		}

		// A position consists of the record's revision counter and the number of leadership changes.
		leaderChanges, nextLeader := s.c.Member.leadership.watch()
		keys, counter, nextWrite, machineErr := s.c.Machine.changedSince(seen.counter)
		current := position{counter, leaderChanges}.String(s.boot)

		// A result without keys means that any key may have changed.
		var poll <-chan time.Time // nil, unless the select below must time out
		switch {
		case !known || seen.counter > counter: // the caller's position is not from this Store
			return nil, current, nil
		case leaderChanges != seen.leaderChanges: // leadership has changed
			return nil, current, nil
		case machineErr != nil: // the Machine cannot detect changes, so report a possible one at intervals
			if time.Since(began) >= blindPollInterval {
				return nil, current, nil
			}
			poll = time.After(blindPollInterval)
		case len(keys) > 0:
			return keys, current, nil
		}

		select {
		case <-nextWrite:
		case <-nextLeader:
		case <-poll:
		case <-ctx.Done():
		}
	}
}

// blindPollInterval is how often Wait returns while the Machine cannot detect changes.
const blindPollInterval = time.Second

// A position is the point from which Wait continues: the number of swaps, and of leader changes that this process has
// seen.
type position struct{ counter, leaderChanges uint64 }

// String encodes p as the token with which a caller of Wait asks for later changes. boot identifies the issuing Store,
// so that a token from before a restart is recognized.
func (p position) String(boot string) tracking.Revision {
	return tracking.Revision(fmt.Sprintf("%d.%d.%s", p.counter, p.leaderChanges, boot))
}

// parsePosition decodes a token that Wait has returned, which counts the writes and leader changes that the caller has
// seen. It rejects the tokens of an earlier process, because the changes since then are unknown.
func (s *Store) parsePosition(since tracking.Revision) (position, bool) {
	parts := strings.Split(string(since), ".")
	if len(parts) != 3 || parts[2] != s.boot {
		return position{}, false
	}
	counter, err := strconv.ParseUint(parts[0], 10, 64)
	leaderChanges, err2 := strconv.ParseUint(parts[1], 10, 64)
	return position{counter, leaderChanges}, errors.Join(err, err2) == nil
}

// revision formats the counter value rev as a tracking.Revision. Zero, for a key that was never written, becomes "".
func revision(rev uint64) tracking.Revision {
	if rev == 0 {
		return ""
	}
	return tracking.Revision(strconv.FormatUint(rev, 10))
}
