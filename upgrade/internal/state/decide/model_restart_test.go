package decide

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// The search of rolling restarts tries every order of the members' steps, crashes, elections, expired limits and a
// cancellation. A write is atomic with its decision, as compare-and-swap makes it; a drain or a stop happens any time
// after its decision, and a stopping member still looks healthy. The search of upgrades requests a restart in each of
// its states: see restartBeside.
//
//	R1  a member stops only with its own permission, alone, and not as the leader
//	R2  a permission needs enough other members that are up
//	R3  the leader gets its turn last
//	R4  a step changes the restart, and no other field of the run
//	R5  a finished restart has given every member a new process, and a bad setting reaches only one member
//	R6  no member is stopping once the restart has ended, since a run may then begin
//	R7  the members alone can reach an end at which no member is drained; without a timeout if nothing is at fault

type restartSearch struct {
	members, faults   int
	fleet, fixed, bad bool        // bad: new processes never become ready
	mislead           func(*View) // hides a fact from Next, to show that the search notices
}

type restartPeer struct {
	boot          int
	down, stopped bool   // stopped: by a restart, at any time
	nonce         string // set while it is drained
	pending       action
}

type restartWorld struct {
	record         string // the Restart in JSON
	leader, faults int
	peers          [3]restartPeer
}

// lastRun has the fields that a restart must leave alone.
func lastRun() runstate.Run {
	return runstate.Run{
		ID:       "R",
		Ran:      []string{"1", "2"},
		Rejected: []string{"3"},
		Takeover: 4,
		Leader:   "m1",
		Boot:     "earlier",
		Lines:    9,
		Waiting:  &tracking.Waiting{Reason: "kept"},
		Fleet:    runstate.FleetState{SetBy: "R", Requested: 2},
	}
}

// view returns what member i observes of w, while the restart on is on record.
func (c restartSearch) view(w restartWorld, on *tracking.Restart, i int) View {
	p := w.peers[i]
	v := View{
		Self:         memberName(i),
		Boot:         fmt.Sprint("b", p.boot),
		Run:          lastRun(),
		Fleet:        c.fleet,
		MinAvailable: c.members - 1,
		Reports:      map[string]runstate.Report{},
	}
	v.Run.Restart = on
	v.Local.TransferUnsupported = c.fixed
	v.Local.Restart = LocalRestart{Nonce: p.nonce, Confirmed: !c.bad}

	for k, other := range w.peers[:c.members] {
		id := memberName(k)
		boot := fmt.Sprint("b", other.boot)
		v.Members = append(v.Members, cluster.Member{
			ID:      cluster.MemberID(id),
			Voter:   true,
			Healthy: !other.down,
			Leader:  k == w.leader,
		})
		v.Reports[id] = runstate.Report{Boot: boot, FeaturesOf: boot, Features: []string{features.Label}}
	}

	if c.bad && p.stopped {
		v.Local.Restart.Obstacle = &tracking.Waiting{Reason: "unready"}
	}
	return v
}

// with returns w with r on record. Of a restart that has ended, it keeps only the status.
func (w restartWorld) with(r *tracking.Restart) restartWorld {
	kept := *r
	if !r.InProgress() {
		kept = tracking.Restart{Status: r.Status}
	}
	data, _ := json.Marshal(kept)
	w.record = string(data)
	return w
}

// count returns the number of members that satisfy is.
func (w restartWorld) count(is func(restartPeer) bool) int {
	n := 0
	for _, p := range w.peers {
		if is(p) {
			n++
		}
	}
	return n
}

// exit returns w after the process of member i has exited.
func (w restartWorld) exit(i int) restartWorld {
	w.peers[i] = restartPeer{boot: w.peers[i].boot + 1, down: true, stopped: w.peers[i].stopped}
	if w.leader == i {
		w.leader = -1
	}
	return w
}

func (p restartPeer) isDown() bool        { return p.down }
func (p restartPeer) isStopping() bool    { return p.pending == ActRestart }
func (p restartPeer) wasStopped() bool    { return p.stopped }
func (p restartPeer) hasNewProcess() bool { return p.boot > 0 }

// apply performs the step s of member i, and returns the invariant that it breaks.
func (c restartSearch) apply(w restartWorld, i int, v View, s Step) (restartWorld, string) {
	switch s.Do {
	case ActRestart:
		if !c.mayStop(w, i, v.Run.Restart) {
			return w, "R1"
		}
		w.peers[i].pending = ActRestart
	case ActRestartAsk:
		w.peers[i].pending = ActRestartAsk
	case ActRestartUndrain:
		w.peers[i].nonce = ""
	case ActTransferLeadership:
		w.leader = memberIndex(s.To)
	case ActRestartSwap:
		if broken := c.judgeWrite(w, v.Run.Restart, s.Run); broken != "" {
			return w, broken
		}
		w = w.with(s.Run.Restart)
	}
	return w, ""
}

// mayStop reports whether R1 lets member i stop for the restart on.
func (c restartSearch) mayStop(w restartWorld, i int, on *tracking.Restart) bool {
	if on.Turn.Answer != w.peers[i].nonce || w.count(restartPeer.isStopping) > 0 {
		return false
	}

	// The leader may stop only if no other member could take over.
	canTransfer := c.members > 1 && !c.fixed && w.count(restartPeer.isDown) < 2
	return w.leader != i || !canTransfer
}

// judgeWrite returns which of R2 to R6 is broken if run is written while the restart was is on record, or "".
func (c restartSearch) judgeWrite(w restartWorld, was *tracking.Restart, run runstate.Run) string {
	is := run.Restart
	run.Restart = nil
	if !reflect.DeepEqual(run, lastRun()) || reflect.DeepEqual(was, is) {
		return "R4"
	}

	if Permitted(is.Turn) && !Permitted(was.Turn) {
		othersDown := w.count(restartPeer.isDown)
		if w.peers[memberIndex(is.Turn.Member)].down {
			othersDown--
		}
		if othersDown > 0 {
			return "R2"
		}
	}

	granted := was.Turn == nil && is.Turn != nil
	if granted && memberIndex(is.Turn.Member) == w.leader && len(is.Pending) > 1 {
		return "R3"
	}

	if is.Status == tracking.Finished && w.count(restartPeer.hasNewProcess) < c.members {
		return "R5"
	}
	if c.bad && w.count(restartPeer.wasStopped) > 1 {
		return "R5"
	}

	if !is.InProgress() && w.count(restartPeer.isStopping) > 0 {
		return "R6"
	}
	return ""
}

// successors calls next for each event that is possible in w.
func (c restartSearch) successors(w restartWorld, on *tracking.Restart, next visitor[restartWorld]) {
	for i, p := range w.peers[:c.members] {
		name := memberName(i)
		if p.down {
			started := w
			started.peers[i].down = false
			next(name+" starts", byProtocol, started, "")
			continue
		}

		elected := w
		elected.leader = i
		if w.leader < 0 {
			next(name+" is elected", byProtocol, elected, "")
		}
		if w.faults < c.faults && on.InProgress() {
			next(name+" takes the lead", byOthers, elected.withFault(), "")
			next(name+" crashes", byOthers, w.withFault().exit(i), "")
		}

		c.stepsOf(w, on, i, next)
	}
}

// withFault returns w with one more fault counted.
func (w restartWorld) withFault() restartWorld {
	w.faults++
	return w
}

// stepsOf calls next for each step that member i, which is up, can take in w.
func (c restartSearch) stepsOf(w restartWorld, on *tracking.Restart, i int, next visitor[restartWorld]) {
	v := c.view(w, on, i)
	if c.mislead != nil {
		c.mislead(&v)
	}
	try := func(from restartWorld, by class, s Step) {
		to, broken := c.apply(from, i, v, s)
		next(v.Self+" "+string(s.Do), by, to, broken)
	}

	if on.InProgress() && on.Wish == tracking.Go {
		try(w, byOthers, v.CancelRestart(""))
	}

	// A member that has decided to stop or to drain does that before it decides again.
	p := &w.peers[i]
	switch p.pending {
	case ActRestart:
		p.stopped = true
		next(v.Self+" exits", byProtocol, w.exit(i), "")
		return
	case ActRestartAsk:
		p.pending = ""
		p.nonce = fmt.Sprint(v.Self, v.Boot)
		if r := v.AskRestart(on.ID, p.nonce, time.Minute, nil); r != nil {
			w = w.with(r.Restart)
		}
		next(v.Self+" has drained", byProtocol, w, "")
		return
	}

	try(w, byProtocol, Next(v))

	// A request that expires unanswered counts as a fault.
	v.Local.Restart.RequestAge = time.Hour
	if p.nonce != "" && w.faults < c.faults {
		try(w.withFault(), byOthers, Next(v))
	}

	// A limit outlasts the lease and Stop.
	v.Local.Restart.Elapsed = 3 * time.Hour
	if w.count(restartPeer.isStopping) == 0 {
		try(w, byTimeout, Next(v))
	}
}

// restart returns the rolling restart in the record.
func (w restartWorld) restart() *tracking.Restart {
	var r tracking.Restart
	if err := json.Unmarshal([]byte(w.record), &r); err != nil {
		panic(err)
	}
	return &r
}

// ended reports whether the restart has ended, and no member is drained or about to be.
func (w restartWorld) ended() bool {
	active := w.count(func(p restartPeer) bool { return p.nonce != "" || p.pending != "" })
	return active == 0 && !w.restart().InProgress()
}

// explore returns the number of states, and the first invariant that is broken, with the events that lead there.
func (c restartSearch) explore() (states int, broken string) {
	rules := tracking.Rules{MemberTimeout: time.Hour, RestartLease: time.Minute}
	run, err := c.view(restartWorld{}, nil, 0).BeginRestart(tracking.Restart{ID: "S", Rules: rules})
	if err != nil {
		return 0, err.Error()
	}

	g := exploreFrom(restartWorld{}.with(run.Restart), func(w restartWorld, next visitor[restartWorld]) {
		if !w.ended() {
			c.successors(w, w.restart(), next)
		}
	})

	last := byProtocol
	if c.bad {
		last = byTimeout
	}
	g.requireReachable("R7", restartWorld.ended, last)
	return len(g.worlds), g.broken
}

// R1 to R7 hold for each kind of cluster.
func TestModelRestart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	faults := 1
	if tiertest.Runs(t, tiertest.Proof) {
		faults = 3
	}

	for name, c := range map[string]restartSearch{
		"voters":       {members: 3, faults: faults},
		"fleet":        {members: 3, faults: faults, fleet: true},
		"fixed leader": {members: 3, faults: faults, fixed: true},
		"bad setting":  {members: 3, faults: faults, bad: true},
		"standalone":   {members: 1, faults: faults + 2},
	} {
		states, broken := c.explore()

		t.Logf("%s: %d states", name, states)
		if broken != "" {
			t.Errorf("%s: want no violation, got %s", name, broken)
		}
	}
}

// Each variant hides a fact from Next, and the search of rolling restarts must notice the result.
func TestModelRestartNotices(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	for _, c := range []struct {
		mislead    func(*View)
		badSetting bool
		want       string
	}{
		{want: "R1", mislead: func(v *View) { v.Local.TransferUnsupported = true }},
		{want: "R2", mislead: func(v *View) { v.Members[2].Healthy = true }},
		{want: "R4", mislead: func(v *View) { v.Run = v.Draft() }},
		{want: "R5", mislead: func(v *View) { v.Local.Restart.Confirmed = true }, badSetting: true},
		{want: "R7", mislead: func(v *View) { v.Local.Restart.Standby = true }},
	} {
		search := restartSearch{members: 3, faults: 1, bad: c.badSetting, mislead: c.mislead}

		if _, broken := search.explore(); !strings.HasPrefix(broken, c.want) {
			t.Errorf("the search found %q, want %s", broken, c.want)
		}
	}
}

// restartBeside requests a restart while r is on record. That must be refused if r may still restart a member, and
// otherwise leave r as it is.
func restartBeside(r *runstate.Run) (broken string) {
	v := View{Run: *r, Members: []cluster.Member{{ID: "m1"}}}
	next, err := v.BeginRestart(tracking.Restart{Rules: tracking.Rules{AllowOutage: true}})
	if err != nil {
		return ""
	}

	next.Restart = nil
	mayRestart := len(r.Turns) > 0 || r.GoesBack() || r.Status == tracking.Working
	if mayRestart || !reflect.DeepEqual(next, r) {
		return "25: a rolling restart begins beside a run, or changes it"
	}
	return ""
}
