package decide

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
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
func lastRun() tracking.Run {
	return tracking.Run{ID: "R", Ran: []string{"1", "2"}, Rejected: []string{"3"}, Takeover: 4, Leader: "m1", Boot: "earlier",
		Lines: 9, Waiting: &tracking.Waiting{Reason: "kept"}, Fleet: tracking.FleetState{SetBy: "R", Requested: 2}}
}

func (c restartSearch) view(w restartWorld, on *tracking.Restart, i int) View {
	p := w.peers[i]
	v := View{Self: memberName(i), Boot: fmt.Sprint("b", p.boot), Run: lastRun(), Fleet: c.fleet, MinAvailable: c.members - 1,
		Reports: map[string]tracking.Report{}, Local: Local{LocalTransfer: LocalTransfer{TransferUnsupported: c.fixed}}}
	v.Run.Restart, v.Local.Restart = on, LocalRestart{Nonce: p.nonce, Confirmed: !c.bad}
	for k, other := range w.peers[:c.members] {
		id := memberName(k)
		boot := fmt.Sprint("b", other.boot)
		v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: !other.down, Leader: k == w.leader})
		v.Reports[id] = tracking.Report{Boot: boot, FeaturesOf: boot, Features: []string{features.Restart}}
	}
	if c.bad && p.stopped {
		v.Local.Restart.Obstacle = &tracking.Waiting{Reason: "unready"}
	}
	return v
}

func (w restartWorld) with(r *tracking.Restart) restartWorld {
	kept := *r
	if !r.InProgress() {
		kept = tracking.Restart{Status: r.Status}
	}
	data, _ := json.Marshal(kept)
	w.record = string(data)
	return w
}

func (w restartWorld) count(is func(restartPeer) bool) int {
	return len(slices.DeleteFunc(w.peers[:], func(p restartPeer) bool { return !is(p) }))
}

func (w restartWorld) exit(i int) restartWorld {
	w.peers[i] = restartPeer{boot: w.peers[i].boot + 1, down: true, stopped: w.peers[i].stopped}
	if w.leader == i {
		w.leader = -1
	}
	return w
}

func isStopping(p restartPeer) bool { return p.pending == ActRestart }

// apply performs the step s of member i, and returns the invariant that it breaks.
func (c restartSearch) apply(w restartWorld, i int, v View, s Step) (restartWorld, string) {
	was := v.Run.Restart
	is := s.Run.Restart
	down := w.count(func(p restartPeer) bool { return p.down })
	switch s.Do {
	case ActRestart:
		if was.Turn.Answer != w.peers[i].nonce || w.count(isStopping) > 0 || w.leader == i && c.members > 1 && !c.fixed && down < 2 {
			return w, "R1"
		}
		fallthrough
	case ActRestartAsk:
		w.peers[i].pending = s.Do
	case ActRestartUndrain:
		w.peers[i].nonce = ""
	case ActTransferLeadership:
		w.leader = memberIndex(s.To)
	case ActRestartSwap:
		rest := s.Run
		rest.Restart = nil
		switch {
		case !reflect.DeepEqual(rest, lastRun()) || reflect.DeepEqual(was, is):
			return w, "R4"
		case !Permitted(was.Turn) && Permitted(is.Turn) && (down > 1 || down == 1 && !w.peers[memberIndex(is.Turn.Member)].down):
			return w, "R2"
		case was.Turn == nil && is.Turn != nil && memberIndex(is.Turn.Member) == w.leader && len(is.Pending) > 1:
			return w, "R3"
		case is.Status == tracking.Finished && w.count(func(p restartPeer) bool { return p.boot > 0 }) < c.members,
			c.bad && w.count(func(p restartPeer) bool { return p.stopped }) > 1:
			return w, "R5"
		case !is.InProgress() && w.count(isStopping) > 0:
			return w, "R6"
		}
		w = w.with(is)
	}
	return w, ""
}

// successors calls next for each event that is possible in w.
func (c restartSearch) successors(w restartWorld, on *tracking.Restart, next visitor[restartWorld]) {
	faulty := w
	faulty.faults++
	for i, p := range w.peers[:c.members] {
		v := c.view(w, on, i)
		n := w
		if p.down {
			n.peers[i].down = false
			next(v.Self+" starts", byProtocol, n, "")
			continue
		}
		if c.mislead != nil {
			c.mislead(&v)
		}
		try := func(from restartWorld, by class, s Step) {
			to, broken := c.apply(from, i, v, s)
			next(v.Self+" "+string(s.Do), by, to, broken)
		}
		n.leader = i
		if w.leader < 0 {
			next(v.Self+" is elected", byProtocol, n, "")
		}
		n.faults++
		if w.faults < c.faults && on.InProgress() {
			next(v.Self+" takes the lead", byOthers, n, "")
			next(v.Self+" crashes", byOthers, faulty.exit(i), "")
		}
		if on.InProgress() && on.Wish == tracking.Go {
			try(w, byOthers, v.CancelRestart(""))
		}
		switch n = w; p.pending {
		case ActRestart:
			n.peers[i].stopped = true
			next(v.Self+" exits", byProtocol, n.exit(i), "")
		case ActRestartAsk:
			n.peers[i].pending, n.peers[i].nonce = "", fmt.Sprint(v.Self, v.Boot)
			if r := v.AskRestart(on.ID, n.peers[i].nonce, time.Minute); r != nil {
				n = n.with(r.Restart)
			}
			next(v.Self+" has drained", byProtocol, n, "")
		default:
			try(w, byProtocol, Next(v))
			v.Local.Restart.RequestAge = time.Hour
			if p.nonce != "" && w.faults < c.faults {
				try(faulty, byOthers, Next(v))
			}
			// A limit outlasts the lease and Stop.
			v.Local.Restart.Elapsed = 3 * time.Hour
			if w.count(isStopping) == 0 {
				try(w, byTimeout, Next(v))
			}
		}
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
		if t.Logf("%s: %d states", name, states); broken != "" {
			t.Errorf("%s: %s", name, broken)
		}
	}
	for want, mislead := range map[string]func(*View){
		"R1": func(v *View) { v.Local.TransferUnsupported = true },
		"R2": func(v *View) { v.Members[2].Healthy = true },
		"R4": func(v *View) { v.Run = v.Draft() },
		"R5": func(v *View) { v.Local.Restart.Confirmed = true },
		"R7": func(v *View) { v.Local.Restart.Standby = true },
	} {
		c := restartSearch{members: 3, faults: 1, bad: want == "R5", mislead: mislead}
		if _, broken := c.explore(); !strings.HasPrefix(broken, want) {
			t.Errorf("the search found %q, want %s", broken, want)
		}
	}
}

// restartBeside requests a restart while r is on record. That must be refused if r may still restart a member, and
// otherwise leave r as it is.
func restartBeside(r *tracking.Run) (broken string) {
	v := View{Run: *r, Members: []cluster.Member{{ID: "m1"}}}
	next, err := v.BeginRestart(tracking.Restart{Rules: tracking.Rules{AllowOutage: true}})
	if err != nil {
		return ""
	}
	next.Restart = nil
	if len(r.Turns) > 0 || r.GoesBack() || r.Status == tracking.Working || !reflect.DeepEqual(next, r) {
		return "25: a rolling restart begins beside a run, or changes it"
	}
	return ""
}
