package decide

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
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
}

const modelMax = 5 // members

// budgets limit how many more times each external event may occur.
type budgets struct{ crash, move, cancel, retry, fail, pause, join, part, back, manual, now, stall, localRollback uint8 }

// An operator is one Retry or Rollback: it looked at the run, and is about to begin another.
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
}

const (
	isUp      uint8 = iota
	isLeaving       // stopped for its turn; the binary is not replaced yet
	isGone          // the old process has exited for its turn
	isDead          // crashed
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

	members uint8 // ActWritePlan: of the plan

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

// A runTable interns runs. They are not comparable, so it tells them apart by how they print.
type runTable struct {
	printed table[string]
	all     []tracking.Run
}

func (t *runTable) id(r tracking.Run) uint32 {
	flat := r
	flat.Waiting, flat.Analysis.Evidence = nil, nil // within a struct, a pointer prints as its address
	id := t.printed.id(fmt.Sprintf("%+v waiting %+v evidence %+v", flat, r.Waiting, r.Analysis.Evidence))
	if int(id) == len(t.all) {
		t.all = append(t.all, r)
	}
	return id
}

var modelNow = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// canonTime keeps only whether there is a time: the model has no clock.
func canonTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return modelNow
}

// modelTakeover is Run.Takeover in every view: it only matters whether Turn.LeaderTrial equals it.
const modelTakeover = 1

// canonRun drops what decides nothing: transcript, texts, counters, times.
// Of Waiting only the pre-restart gate and the wait for a trial matter; the rest keeps the same wait from
// being written twice.
func canonRun(r tracking.Run) tracking.Run {
	if w := r.Waiting; w != nil && w.Gate == "B" {
		r.Waiting = &tracking.Waiting{Gate: "B", Member: w.Member}
	} else if w != nil && w.Reason == reasons.OnTrial {
		r.Waiting = &tracking.Waiting{Reason: w.Reason, Member: w.Member}
	} else {
		r.Waiting = nil
	}
	takeover := max(r.Takeover, modelTakeover)
	r.Rev = 0
	r.Takeover = 0
	r.Lines = 0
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
	r.Staged, r.Started, r.Ended, r.Removed = canonTime(r.Staged), canonTime(r.Started), canonTime(r.Ended), canonTime(r.Removed)
	r.PausedAt = canonTime(r.PausedAt)
	r.Archive = tracking.Archive{Sums: r.Archive.Sums, Version: r.Archive.Version} // a rollback has no sums
	r.Back.By = ""
	r.Back.Plan = ""
	turns := r.Turns
	r.Turns = nil
	for _, t := range turns {
		t.Since = modelNow
		t.Began = modelNow
		t.Text = ""
		t.Addr = ""
		t.From = ""
		t.Handovers = 0
		t.Budget = time.Hour
		if t.LeaderTrial == takeover {
			t.LeaderTrial = modelTakeover
		} else {
			t.LeaderTrial = 0
		}
		r.Turns = append(r.Turns, t)
	}
	if r.Status == tracking.Finished || r.Status == tracking.None {
		r.Started = time.Time{}
		r.Ended = time.Time{}
	}
	return r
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

// older renames the processes of member i when it starts another one.
func older(boot string, i int) string {
	prefix := fmt.Sprintf("b%d.", i)
	if !strings.HasPrefix(boot, prefix) {
		return boot
	}
	var age int
	fmt.Sscan(boot[len(prefix):], &age)
	return bootName(i, age+1)
}

func olderRun(r tracking.Run, i int) tracking.Run {
	r.Boot = older(r.Boot, i)
	turns := r.Turns
	r.Turns = nil
	for _, t := range turns {
		t.OldBoot, t.NewBoot = older(t.OldBoot, i), older(t.NewBoot, i)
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

	released bool // the process has no features
	standing standingState
	trials   trialReport
}

// A rejoinState is the health report of a new process. id is the number of the run, plus one.
type rejoinState struct {
	id, attempt, boot int
	unhealthy         bool
}

var modelDigest = []string{"old", "new", "half", "stray"}

// report makes the report that the shipped code reads.
func (s reportState) report(i int) tracking.Report {
	name := memberName(i)
	r := tracking.Report{Member: name, Addr: "http://" + name, Boot: bootName(i, s.boot), Program: modelDigest[s.bin], Version: modelDigest[s.bin]}
	r.Keeps = []string{"stray", "old"} // regardless of the member's history
	r.Standing = s.standing.of(r.Boot)
	s.trials.addTo(&r)
	if !s.released {
		r.Features = features.OfMembers()
		r.FeaturesOf = r.Boot
	}
	if s.trial {
		r.OnTrial = r.Boot
	}
	if s.holds > 0 {
		r.Holds, r.HoldsFor = "sums", runName(s.holds-1)
	}
	if s.checked > 0 {
		r.Checked = &tracking.Checked{Run: runName(s.checked - 1), Target: modelDigest[targetOf(s.checked-1)], Version: modelDigest[targetOf(s.checked-1)]}
	}
	if s.rejoin.id > 0 {
		r.Rejoin = evidence(runName(s.rejoin.id-1), s.rejoin.attempt, bootName(i, s.rejoin.boot), s.bin, s.rejoin.unhealthy)
	}
	if s.last[0] > 0 {
		r.Last = &tracking.LastWord{
			Run: runName(s.last[0] - 1), Attempt: s.last[1], State: tracking.Done,
			Version: "new", Program: modelDigest[s.ended],
		}
	}
	if s.lost != "" {
		r.Last.State = tracking.TurnFailed
		r.Last.Reason = s.lost
	}
	return r
}

func evidence(run string, attempt int, boot string, bin uint8, unhealthy bool) *tracking.Rejoin {
	e := &tracking.Rejoin{Run: run, Attempt: attempt, Boot: boot, Program: modelDigest[bin]}
	if unhealthy {
		e.Trouble = "is not ready"
	}
	return e
}

// worldSize is how many bytes a world of n members is encoded in.
func worldSize(n int) int { return 12 + 16*n }

func bit(b bool, n uint8) uint8 {
	if b {
		return 1 << n
	}
	return 0
}

// encode writes w into b: equal worlds, and only those, are equal bytes.
func (w *world) encode(b []byte, n int) {
	b[0], b[1], b[2] = byte(w.run), byte(w.run>>8), byte(w.run>>16)
	b[3] = w.plan<<4 | w.budget.back<<3 | uint8(w.leader+1)
	b[4] = w.budget.crash<<6 | w.budget.move<<4 | w.budget.cancel<<2 | w.budget.retry
	b[5] = w.budget.fail<<6 | w.budget.pause<<4 | w.budget.join<<2 | w.budget.part
	for k, o := range w.ops {
		b[6+k] = uint8(o.who+1)<<4 | o.id
	}
	b[8], b[9], b[10] = w.orders, w.frozen|w.m[strayMember].bin>>1<<7, w.out|w.budget.now<<6|w.budget.manual<<7
	b[11] = w.budget.stall<<2 | w.budget.localRollback
	for i := range n {
		p := &w.m[i]
		c := b[12+16*i:]
		c[14], c[15] = byte(p.marks), byte(p.marks>>8)
		c[11] = p.was | bit(p.trial, 2) | bit(p.returned, 3) | p.stall<<4
		c[12], c[13] = p.watch.encode()
		c[0] = p.at | p.bin&1<<2 | p.file<<3 | p.phase<<5 | bit(p.unhealthy, 7)
		c[1] = bit(p.drained, 0) | bit(p.tidied, 1) | bit(p.holds, 2) | bit(p.fixed, 3) | bit(p.trouble, 4) | p.nonce<<5 | bit(p.late, 7)
		c[2] = p.checked | p.manual<<4 | bit(p.back, 7)
		c[3], c[4], c[5] = byte(p.report), byte(p.report>>8), byte(p.report>>16)
		c[6], c[7], c[8] = byte(p.pend), byte(p.pend>>8), byte(p.pend>>16)
		c[9], c[10] = byte(p.read), byte(p.read>>8)
	}
}

func (w *world) decode(b []byte, n int) {
	*w = world{}
	w.run = uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16
	w.plan, w.leader = b[3]>>4, int8(b[3]&7)-1
	w.budget = budgets{
		b[4] >> 6, b[4] >> 4 & 3, b[4] >> 2 & 3, b[4] & 3, b[5] >> 6, b[5] >> 4 & 3, b[5] >> 2 & 3, b[5] & 3,
		b[3] >> 3 & 1, b[10] >> 7, b[10] >> 6 & 1, b[11] >> 2, b[11] & 3,
	}
	for k := range w.ops {
		w.ops[k] = operator{int8(b[6+k]>>4) - 1, b[6+k] & 15}
	}
	w.orders, w.frozen, w.out = b[8], b[9]&127, b[10]&63
	for i := range n {
		p := &w.m[i]
		c := b[12+16*i:]
		p.marks = marks(c[14]) | marks(c[15])<<8
		p.stall, p.watch = c[11]>>4, decodeWatch(c[12], c[13])
		p.was, p.trial, p.returned = c[11]&3, c[11]&4 > 0, c[11]&8 > 0
		p.at, p.bin, p.file, p.phase = c[0]&3, c[0]>>2&1, c[0]>>3&3, c[0]>>5&3
		p.unhealthy = c[0]&128 > 0
		if i == strayMember {
			p.bin |= b[9] >> 7 << 1
		}
		f := c[1]
		p.drained = f&1 > 0
		p.tidied = f&2 > 0
		p.holds = f&4 > 0
		p.fixed = f&8 > 0
		p.trouble = f&16 > 0
		p.nonce = f >> 5 & 3
		p.late = f&128 > 0
		p.checked, p.manual, p.back = c[2]&15, c[2]>>4&7, c[2]&128 > 0
		p.report = uint32(c[3]) | uint32(c[4])<<8 | uint32(c[5])<<16
		p.pend = uint32(c[6]) | uint32(c[7])<<8 | uint32(c[8])<<16
		p.read = uint32(c[9]) | uint32(c[10])<<8
	}
}
