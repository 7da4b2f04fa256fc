package raftnode

import (
	"encoding/binary"
	"errors"
)

// Limits of the outcomeCache, which prevents a command from being applied twice when it is resent after a lost reply.
const (
	rememberCommands = 4096
	rememberBytes    = 1 << 20 // total size of the replies; the newest is always kept
)

// A commandID is the random ID of a command, which stays the same across retries.
type commandID [16]byte

// An outcome is the result of a command from the application's state machine.
type outcome struct {
	status byte // one of the outcomes below
	reply  []byte
}

const (
	outcomeReply = 1 // reply is the application's reply
	outcomeError = 2 // reply is the text of the application's error
	outcomeStale = 3 // not applied, because the cache can no longer rule out a duplicate
)

// An outcomeCache holds the outcomes of the latest commands, for deduplication. It is part of the replicated state, and
// identical on all members.
type outcomeCache struct {
	order []remembered // in log order
	by    map[commandID]outcome
	bytes int
	floor uint64 // log index of the last evicted command
}

type remembered struct {
	id    commandID
	index uint64
}

// put caches the outcome of the command at a log index, so that a retry of it is not applied twice. It evicts the
// oldest outcomes beyond the limits, and sets m.floor to the index of the last one evicted.
func (m *outcomeCache) put(id commandID, index uint64, o outcome) {
	if m.by == nil {
		m.by = map[commandID]outcome{}
	}
	m.order = append(m.order, remembered{id, index})
	m.by[id] = o
	m.bytes += len(o.reply)

	overLimit := func() bool { return len(m.order) > rememberCommands || m.bytes > rememberBytes }
	for len(m.order) > 1 && overLimit() { // the newest is always kept
		oldest := m.order[0]
		m.bytes -= len(m.by[oldest.id].reply)
		delete(m.by, oldest.id)
		m.order = m.order[1:]
		m.floor = oldest.index
	}
}

// encode serializes the outcomes of recent commands for a snapshot, so that a restored member still recognizes their
// retries. They follow m.floor, the log index up to which outcomes were evicted.
func (m *outcomeCache) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, m.floor)
	for _, r := range m.order {
		o := m.by[r.id]
		b = append(b, r.id[:]...)
		b = binary.BigEndian.AppendUint64(b, r.index)
		b = append(b, o.status)
		b = binary.BigEndian.AppendUint32(b, uint32(len(o.reply)))
		b = append(b, o.reply...)
	}
	return b
}

// decodeOutcomeCache reads from a snapshot the outcomes of recent commands, which keep retries from being applied
// twice.
func decodeOutcomeCache(b []byte) (*outcomeCache, error) {
	truncated := errors.New("the list of applied commands is truncated")
	if len(b) < 8 {
		return nil, truncated
	}
	floor := binary.BigEndian.Uint64(b) // the log index up to which outcomes have been evicted
	b = b[8:]

	// Each outcome has a header (ID, log index, status and length of the reply), followed by the reply.
	const idLen = len(commandID{})
	const headerLen = idLen + 8 + 1 + 4
	cache := &outcomeCache{}
	for len(b) > 0 {
		if len(b) < headerLen {
			return nil, truncated
		}
		id := commandID(b)
		index := binary.BigEndian.Uint64(b[idLen:])
		status := b[idLen+8]
		replyLen := int(binary.BigEndian.Uint32(b[idLen+9:]))
		b = b[headerLen:]

		if replyLen > len(b) {
			return nil, truncated
		}
		cache.put(id, index, outcome{status: status, reply: append([]byte(nil), b[:replyLen]...)})
		b = b[replyLen:]
	}

	// cache.put may have evicted further outcomes, and raised the floor beyond the stored one.
	cache.floor = max(cache.floor, floor)
	return cache, nil
}
