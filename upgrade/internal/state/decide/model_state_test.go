package decide

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// A world is one state of the model. Runs, reports and steps are interned, so that a world is small and equal worlds
// have the same bytes.
type world struct {
	run    uint32 // in model.runs
	plan   uint8  // number of the run that the plan in the record is for, plus one
	frozen uint8  // the members in that plan
	out    uint8  // members that have not joined yet, or were removed
	leader int8   // leader of the consensus group; -1 for none
	budget budgets
	ops    [2]operator
	orders uint8 // messages to members, in broken variants only
	m      [modelMax]peer

	rollbackWaits bool // an operator is about to repeat a rollback that a drain was in the way of
	rollbackOwed  bool // a rollback has left out the holder, and nothing has made that lapse
	patchIsBad    bool // a process that a restart or reboot starts only fails its requests
	busy          bool // the application of busyMember is busy
}

const modelMax = 5 // members

// budgets limit how many more times each external event may occur.
type budgets struct {
	crash         uint8
	move          uint8 // leadership moves without a transfer
	cancel, retry uint8
	fail          uint8 // a step of a turn fails, a reply is lost, or a new process is unhealthy
	pause         uint8
	join, part    uint8 // a member joins; a member is removed
	back          uint8 // an operator rolls back a run that has ended
	manual        uint8 // an operator installs a binary manually
	now           uint8 // an operator rolls back a run in progress
	stall         uint8 // a follower stops applying the log
	localRollback uint8 // an operator rolls back one accepted member
	restart       uint8 // an operator begins a rolling restart
	halt          uint8 // a fleet finds that its database has lost commits
}

// An operator is one Start, Retry or Rollback: it looked at the run, and is about to begin another.
type operator struct {
	who int8  // member that serves it; -1: none
	id  uint8 // number of the run it begins
}

// A peer is one member: its process, its files, its memory, and what it is
// about to do.
type peer struct {
	at        uint8 // isUp...
	bin       uint8 // the binary that runs, or ran last: oldBinary, newBinary or strayBinary
	file      uint8 // the installed binary; partialBinary only in a broken variant
	back      bool  // the journal describes a rollback turn
	phase     uint8 // of the journal
	manual    uint8 // number of the run in which an operator installed the binary, plus one
	drained   bool
	tidied    bool
	holds     bool  // the release was verified by this process
	fixed     bool  // leadership cannot be transferred
	trouble   bool  // the journal records an aborted restart
	unhealthy bool  // this process does not get ready
	trial     bool  // the installed binary is on trial
	was       uint8 // the binary that a failed trial would restore
	returned  bool  // it has rolled back, and not reported since
	late      bool  // the lease of its restart request has expired
	nonce     uint8
	checked   uint8 // number of the run for which this process ran its checks, plus one
	report    uint32
	read      uint32 // reports of others that this process has read, in model.reads; 0: none
	pend      uint32 // in model.pends: decided, not carried out

	stall uint8 // applies, stalledUnnoticed, stalledNoticed
	watch watchState
	marks marks

	upkeep upkeep
}

// downForTurn reports whether the process has stopped for its turn, and the next one has not started.
func (p *peer) downForTurn() bool { return p.at == isLeaving || p.at == isGone }

// States of a member's process.
const (
	isUp      uint8 = iota
	isLeaving       // stopped for its turn; the binary is not replaced yet
	isGone          // the old process has exited for its turn
	isDead          // crashed, or stopped by someone else
)

const (
	oldBinary uint8 = iota
	newBinary
	partialBinary
	strayBinary // of a release that stopped half-way before the first run
)

// Phases of the journal, as in the real one.
const (
	atNone uint8 = iota
	atClaimed
	atReplacing
	atRunning
)

// A pend is a pending step: Next has returned it, and the member has not carried it out yet.
type pend struct {
	do    action
	run   uint32 // ActSwap: the next run. Others: the run that was loaded, if it matters
	fresh bool   // the run is still the one that was loaded: a swap would succeed
	own   bool   // layout variant: what is swapped is the key of the member in turn
	done  bool   // the local part of do is done; what is left is a swap of run
	nonce uint8  // done, ActRequestRestart: identifies the request

	members  uint8 // ActWritePlan: of the plan
	drain    bool  // ActRestartAsk: for a drain rather than a rolling restart
	installs uint8 // ActCatchUp: the binary

	to        string // ActTransferLeadership
	id        int    // ActReport, ActCheck: number of the run loaded
	last      int    // ActReport: attempt that the turn result is for, 0 for none
	rejoin    int    // ActReport: attempt that the health report is for, 0 for none
	unhealthy bool   // ActReport: that report is unhealthy

	withholds bool // ActReport, ActCheck: a member on trial does not report its checks

	standing standingState // ActReport, ActCheck
	lost     string        // ActReport, ActCheck: the reason of View.LostBinary
	trials   trialReport   // ActReport, ActCheck
}

// writesRun reports whether all that is left of d is a swap of the run.
func (d *pend) writesRun() bool {
	if d.do == ActWritePlan {
		return false
	}
	return d.do == ActSwap || d.done
}

// A table interns values.
type table[T comparable] struct {
	ids map[T]uint32
	all []T
}

func (t *table[T]) id(v T) uint32 {
	if id, ok := t.ids[v]; ok {
		return id
	}
	if t.ids == nil {
		t.ids = map[T]uint32{}
	}
	id := uint32(len(t.all))
	t.ids[v] = id
	t.all = append(t.all, v)
	return id
}

// A runTable interns runs. They are not comparable, so it tells them apart by their fingerprints.
type runTable struct {
	ids    map[string]uint32
	all    []runstate.Run
	buffer []byte
	coarse bool // for a prompt search
}

func (t *runTable) id(r runstate.Run) uint32 {
	if t.coarse {
		coarsen(&r)
	}

	t.buffer = appendFingerprint(t.buffer[:0], reflect.ValueOf(&r).Elem())
	if id, ok := t.ids[string(t.buffer)]; ok {
		return id
	}
	if t.ids == nil {
		t.ids = map[string]uint32{}
	}

	id := uint32(len(t.all))
	t.ids[string(t.buffer)] = id
	t.all = append(t.all, r)
	return id
}

// appendFingerprint appends bytes that differ for values of one type if their contents do. It skips zero fields, which
// makes it several times faster than printing.
func appendFingerprint(b []byte, v reflect.Value) []byte {
	const endOfStruct = 255

	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			isEmpty := field.IsZero() || field.Kind() == reflect.Slice && field.Len() == 0
			if !isEmpty {
				b = appendFingerprint(append(b, byte(i)), field)
			}
		}
		return append(b, endOfStruct)

	case v.Kind() == reflect.Slice:
		b = binary.AppendUvarint(b, uint64(v.Len()))
		for i := range v.Len() {
			b = appendFingerprint(b, v.Index(i))
		}
		return b

	case v.Kind() == reflect.Pointer:
		return appendFingerprint(b, v.Elem())
	case v.Kind() == reflect.String:
		return append(binary.AppendUvarint(b, uint64(v.Len())), v.String()...)
	case v.CanInt():
		return binary.AppendVarint(b, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(b, v.Uint())
	}
	return fmt.Appendf(b, "%v;", v)
}

var modelNow = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// canonTime keeps only whether there is a time: the model has no clock.
func canonTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return modelNow
}

// canonRun drops what decides nothing: transcript, texts, counters, times.
func canonRun(r runstate.Run) runstate.Run {
	r.Waiting = canonRunWait(r.Waiting)
	r.Restart = canonRestart(r.Restart)
	r.Leaving = (&View{Run: r}).Leaving()

	turns := r.Turns
	r.Turns = nil
	for _, turn := range turns {
		r.Turns = append(r.Turns, canonTurn(turn))
	}

	// Counters.
	r.Rev = 0
	r.Takeover = 0
	r.Lines = 0

	// Texts, and what only operators read.
	r.Log = nil
	r.Overrides = nil
	r.By = ""
	r.From = ""
	r.FinalState = ""
	r.LastMember = ""
	r.LastAddr = ""
	r.LastState = ""
	r.CancelledBy = ""
	r.Phase = ""
	r.FailedMember = ""
	r.Archive = runstate.Archive{Sums: r.Archive.Sums, Version: r.Archive.Version} // a rollback has no sums
	r.Back.By = ""
	r.Back.Plan = ""

	// Times.
	r.Staged = canonTime(r.Staged)
	r.Started = canonTime(r.Started)
	r.Ended = canonTime(r.Ended)
	r.Removed = canonTime(r.Removed)
	r.PausedAt = canonTime(r.PausedAt)
	if r.Status == tracking.Finished || r.Status == tracking.None {
		r.Started = time.Time{}
		r.Ended = time.Time{}
	}
	return r
}

// canonRunWait is like canonRun, for the wait of a run. Only the pre-restart gate and the wait for a trial matter; the
// rest keeps the same wait from being written twice.
func canonRunWait(w *tracking.Waiting) *tracking.Waiting {
	switch {
	case w == nil:
		return nil
	case w.Gate == "B":
		return &tracking.Waiting{Gate: "B", Member: w.Member}
	case w.Reason == reasons.OnTrial:
		return &tracking.Waiting{Reason: w.Reason, Member: w.Member}
	}
	return nil
}

// canonTurn is like canonRun, for a turn.
func canonTurn(t tracking.Turn) tracking.Turn {
	t.Since = modelNow
	t.Began = modelNow
	t.Back = canonTime(t.Back)
	t.Budget = time.Hour
	t.Text = ""
	t.Addr = ""
	t.From = ""
	t.Handovers = 0
	return t
}

// The usual names are in tables, which saves the search an allocation for each use.
var (
	modelNames   = [modelMax]string{"m0", "m1", "m2", "m3", "m4"}
	runningBoots = [modelMax]string{"b0.0", "b1.0", "b2.0", "b3.0", "b4.0"}
	runNames     = [...]string{"R0", "R1", "R2", "R3", "R4", LeaderRollback("R0"), "R6", "R7", "R8", "R9"}
)

func memberName(i int) string { return modelNames[i] }

func memberIndex(name string) int { return int(name[1] - '0') }

// bootName names processes of member i by their age: 0 is the one that runs now.
func bootName(i, age int) string {
	if age == 0 {
		return runningBoots[i]
	}
	return "b" + modelNames[i][1:] + "." + strconv.Itoa(age)
}

// older renames the processes of member i when it starts another one. None gets older than oldest.
func older(boot string, i, oldest int) string {
	prefix := fmt.Sprintf("b%d.", i)
	if !strings.HasPrefix(boot, prefix) {
		return boot
	}
	var age int
	fmt.Sscan(boot[len(prefix):], &age)
	return bootName(i, min(age+1, oldest))
}

// anyAge is an age of processes that no search reaches.
const anyAge = 100

// oldestAge returns the age beyond which the search does not tell processes apart.
func (m *model) oldestAge() int {
	if m.prompt {
		return 1
	}
	return anyAge
}

// olderRun is like older, for every process that r names.
func olderRun(r runstate.Run, i, oldest int) runstate.Run {
	r.Boot = older(r.Boot, i, oldest)
	r.Restart = olderRestart(r.Restart, i, oldest)
	r.Leaving.Boot = older(r.Leaving.Boot, i, oldest)
	turns := r.Turns
	r.Turns = nil
	for _, t := range turns {
		t.OldBoot = older(t.OldBoot, i, oldest)
		t.NewBoot = older(t.NewBoot, i, oldest)
		r.Turns = append(r.Turns, t)
	}
	return r
}

func runName(n int) string { return runNames[n] }

func runNumber(id string) int {
	if id == runNames[firstBack] { // members recognize an automatic rollback by this ID
		return firstBack
	}
	return int(id[1] - '0')
}

// rollbackAfter returns the ID of a rollback that follows the run id.
func rollbackAfter(id string) string { return runName(max(runNumber(id)+1, firstBack)) }

// newcomerAge is the age of the process in the report of a member that has not joined yet.
const newcomerAge = 9

// strayMember is the member that may run strayBinary at first.
const strayMember = 1

// firstBack is the number from which runs are rollbacks.
const firstBack = 5

// targetOf returns the binary that all members run at the end of run n, including those that a rollback skips.
func targetOf(n int) uint8 {
	if n >= firstBack {
		return oldBinary
	}
	return newBinary
}

// A reportState holds the fields of a report that affect decisions.
type reportState struct {
	boot    int // age
	bin     uint8
	holds   int // number of the run for which it holds the release, plus one
	checked int // number of the run, plus one
	trial   bool
	rejoin  rejoinState
	last    [2]int // number of the run plus one, attempt
	ended   uint8  // the binary that the turn result names
	lost    string // the reason, if the turn result is that the binary was lost

	standing standingState
	trials   trialReport
}

// A rejoinState is the health report of a new process. id is the number of the run, plus one.
type rejoinState struct {
	id, attempt, boot int
	unhealthy         bool
}

// modelDigest names each binary. The name serves as its version too.
var modelDigest = []string{oldBinary: "1.0.0", newBinary: "2.0.0", partialBinary: "half", strayBinary: "1.5.0"}

// report makes the report that the shipped code reads.
func (s reportState) report(i int) runstate.Report {
	name := memberName(i)
	r := runstate.Report{
		Member:  name,
		Addr:    "http://" + name,
		Boot:    bootName(i, s.boot),
		Program: modelDigest[s.bin],
		Version: modelDigest[s.bin],
	}
	r.Keeps = []string{modelDigest[strayBinary], modelDigest[oldBinary]} // regardless of the member's history
	r.Standing = s.standing.of(r.Boot)
	s.trials.addTo(&r)

	r.Features = []string{features.Label}
	r.FeaturesOf = r.Boot
	if s.trial {
		r.OnTrial = r.Boot
	}

	if s.holds > 0 {
		r.Holds = "sums"
		r.HoldsFor = runName(s.holds - 1)
	}
	if s.checked > 0 {
		target := modelDigest[targetOf(s.checked-1)]
		r.Checked = &runstate.Checked{Run: runName(s.checked - 1), Target: target, Version: target}
	}

	if s.rejoin.id > 0 {
		boot := bootName(i, s.rejoin.boot)
		r.Rejoin = evidence(runName(s.rejoin.id-1), s.rejoin.attempt, boot, s.bin, s.rejoin.unhealthy)
	}

	if s.last[0] > 0 {
		r.Last = &runstate.LastWord{
			Run: runName(s.last[0] - 1), Attempt: s.last[1], State: tracking.Done,
			Version: modelDigest[newBinary], Program: modelDigest[s.ended],
		}
	}
	if s.lost != "" {
		r.Last.State = tracking.TurnFailed
		r.Last.Reason = s.lost
	}
	return r
}

// evidence returns the health report of a new process.
func evidence(run string, attempt int, boot string, bin uint8, unhealthy bool) *runstate.Rejoin {
	e := &runstate.Rejoin{Run: run, Attempt: attempt, Boot: boot, Program: modelDigest[bin]}
	if unhealthy {
		e.Trouble = "is not ready"
	}
	return e
}

// A world is encoded as a header, followed by each member. These are their sizes in bytes.
const headerSize, peerSize = 12, 18

// worldSize is how many bytes a world of n members is encoded in.
func worldSize(n int) int { return headerSize + peerSize*n }

// bit returns a byte in which bit n is b.
func bit(b bool, n uint8) uint8 {
	if b {
		return 1 << n
	}
	return 0
}

// hasBit reports whether bit n of mask is set.
func hasBit(mask uint8, n int) bool { return mask>>n&1 > 0 }

func putUint24(b []byte, v uint32) {
	binary.LittleEndian.PutUint16(b, uint16(v))
	b[2] = byte(v >> 16)
}

func uint24(b []byte) uint32 { return uint32(binary.LittleEndian.Uint16(b)) | uint32(b[2])<<16 }

// encode writes w into b: equal worlds, and only those, are equal bytes.
func (w *world) encode(b []byte, n int) {
	putUint24(b, w.run)
	b[3] = w.plan<<4 | w.budget.back<<3 | uint8(w.leader+1)
	b[4] = w.budget.crash<<6 | w.budget.move<<4 | w.budget.cancel<<2 | w.budget.retry
	b[5] = w.budget.fail<<6 | w.budget.pause<<4 | w.budget.join<<2 | w.budget.part
	for k, op := range w.ops {
		b[6+k] = uint8(op.who+1)<<4 | op.id
	}

	// A member has room for one bit of its binary. Only strayMember needs a second.
	strays := w.m[strayMember].bin >> 1
	b[8] = bit(w.rollbackOwed, 7) | bit(w.patchIsBad, 6) | bit(w.busy, 5) | w.orders
	b[9] = strays<<7 | w.frozen
	b[10] = w.budget.manual<<7 | w.budget.now<<6 | w.out
	b[11] = bit(w.rollbackWaits, 7) | w.budget.halt<<6 | w.budget.restart<<4 | w.budget.stall<<2 | w.budget.localRollback

	for i := range n {
		w.m[i].encode(b[headerSize+peerSize*i:])
	}
}

// decode is the inverse of encode.
func (w *world) decode(b []byte, n int) {
	*w = world{
		run:    uint24(b),
		plan:   b[3] >> 4,
		leader: int8(b[3]&7) - 1,
		orders: b[8] & 31,
		frozen: b[9] & 127,
		out:    b[10] & 63,
		budget: budgets{
			back:          b[3] >> 3 & 1,
			crash:         b[4] >> 6,
			move:          b[4] >> 4 & 3,
			cancel:        b[4] >> 2 & 3,
			retry:         b[4] & 3,
			fail:          b[5] >> 6,
			pause:         b[5] >> 4 & 3,
			join:          b[5] >> 2 & 3,
			part:          b[5] & 3,
			manual:        b[10] >> 7,
			now:           b[10] >> 6 & 1,
			stall:         b[11] >> 2 & 3,
			localRollback: b[11] & 3,
			restart:       b[11] >> 4 & 3,
			halt:          b[11] >> 6 & 1,
		},
		rollbackWaits: hasBit(b[11], 7),
		rollbackOwed:  hasBit(b[8], 7),
		patchIsBad:    hasBit(b[8], 6),
		busy:          hasBit(b[8], 5),
	}
	for k := range w.ops {
		w.ops[k] = operator{who: int8(b[6+k]>>4) - 1, id: b[6+k] & 15}
	}

	for i := range n {
		w.m[i].decode(b[headerSize+peerSize*i:])
	}
	strays := b[9] >> 7
	w.m[strayMember].bin |= strays << 1
}

// encode writes p into the first peerSize bytes of b.
func (p *peer) encode(b []byte) {
	b[0] = p.at | (p.bin&1)<<2 | p.file<<3 | p.phase<<5 | bit(p.unhealthy, 7)
	b[1] = bit(p.drained, 0) | bit(p.tidied, 1) | bit(p.holds, 2) | bit(p.fixed, 3) | bit(p.trouble, 4) |
		p.nonce<<5 | bit(p.late, 7)
	b[2] = p.checked | p.manual<<4 | bit(p.back, 7)

	putUint24(b[3:], p.report)
	putUint24(b[6:], p.pend)
	binary.LittleEndian.PutUint16(b[9:], uint16(p.read))

	b[11] = p.was | bit(p.trial, 2) | bit(p.returned, 3) | p.stall<<4
	b[12], b[13] = p.watch.encode()
	binary.LittleEndian.PutUint16(b[14:], uint16(p.marks))
	p.upkeep.encode(b[16:])
}

// decode is the inverse of encode.
func (p *peer) decode(b []byte) {
	*p = peer{
		at:        b[0] & 3,
		bin:       b[0] >> 2 & 1,
		file:      b[0] >> 3 & 3,
		phase:     b[0] >> 5 & 3,
		unhealthy: hasBit(b[0], 7),

		drained: hasBit(b[1], 0),
		tidied:  hasBit(b[1], 1),
		holds:   hasBit(b[1], 2),
		fixed:   hasBit(b[1], 3),
		trouble: hasBit(b[1], 4),
		nonce:   b[1] >> 5 & 3,
		late:    hasBit(b[1], 7),

		checked: b[2] & 15,
		manual:  b[2] >> 4 & 7,
		back:    hasBit(b[2], 7),

		report: uint24(b[3:]),
		pend:   uint24(b[6:]),
		read:   uint32(binary.LittleEndian.Uint16(b[9:])),

		was:      b[11] & 3,
		trial:    hasBit(b[11], 2),
		returned: hasBit(b[11], 3),
		stall:    b[11] >> 4,

		watch: decodeWatch(b[12], b[13]),
		marks: marks(binary.LittleEndian.Uint16(b[14:])),

		upkeep: decodeUpkeep(b[16:]),
	}
}
