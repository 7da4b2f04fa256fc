package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// memberTime is the member timeout of the scenarios that let it expire. It exceeds a normal turn on a busy machine.
const memberTime = "40s"

// absentFrom adds scenarios in which a member returns or wakes up after the run has failed without it. The member must
// only clean up its files.
func absentFrom(g *group) {
	g.run("killed/prepared", func(f *fleet) { f.comesLate("prepared", (*box).kill, (*box).bringUp) })
	g.run("frozen/restarting", func(f *fleet) {
		f.comesLate("restarting", (*box).freeze, func(b *box) { b.thaw(); b.bringUp() })
	})
	g.run("killed/swapped", (*fleet).comesLateAsNew)
}

// comesLate takes a member down in the given state of its turn, until the run has ended.
func (f *fleet) comesLate(state string, leave, back func(*box)) {
	l, was := f.steady(), f.infos()
	f.way = faults.None
	f.stage()
	trap := f.breakpoints.inState(state, 0)
	f.start()
	held := f.await(trap)
	b := f.box(held.whom)
	leave(b)
	held.release()
	s := f.record.await(f.t, "the run fails", func(s upgrade.Status) bool { return s.Status == string(tracking.Failed) })
	f.failedWith(s, "MemberTimeout", "was "+state+" when its timeout of "+memberTime+" expired; .* Next: check the log of "+b.id)
	if left := b.leftovers(); len(left) == 0 {
		f.problem("%s was away, and has nothing to clean up", b.id)
	}
	back(b)
	f.inPlace(l, was, s, b)
}

// comesLateAsNew kills a member after its new binary is installed but before that runs. The member returns with the new
// binary after the run has failed, and a retry leaves it unchanged.
func (f *fleet) comesLateAsNew() {
	l := f.steady()
	f.way = faults.None
	f.stage()
	trap := f.breakpoints.inState("swapped", 0)
	f.start()
	held := f.await(trap)
	b := f.box(held.whom)
	b.kill()
	held.release()
	s := f.record.await(f.t, "the run fails", func(s upgrade.Status) bool { return s.Status == string(tracking.Failed) })
	f.failedWith(s, "MemberTimeout", "was restarting when its timeout of "+memberTime+" expired")
	b.bringUp()
	b.version = f.next
	f.answers(b, true)
	f.runs()
	boot := f.infos()[b.id].Boot
	f.breakpoints.begin()
	f.breakpoints.had(b.id)
	f.ended(f.begins(f.client().Retry(f.t.Context(), retrying())))
	f.finished(l)
	if now := f.infos()[b.id]; now.Boot != boot {
		f.problem("%s ran it already, and had another turn", b.id)
		f.judge()
	}
}

// corrupted upgrades to a version that destroys its member's data. The previous binary is restored, and reports the
// damage and how to repair it. After the repair, the member has all data again.
func corrupted(g *group) {
	g.run("data", (*fleet).corrupts)
}

func (f *fleet) corrupts() {
	l, was := f.steady(), f.infos()
	f.way = faults.Corrupts
	f.stage()
	id := f.begins(f.client().Run(f.t.Context(), startPlainly))
	s := f.ended(id)
	b := f.failedWith(s, "MemberTimeout", "was restarting when its timeout of "+memberTime+" expired; it waited because m. is restarting, and does not answer")
	if d, _, err := f.monitor.digest(b.binary); err != nil || f.versionOf(d) != versionName(b.version) {
		f.problem("%s has %s at its path (%v)", b.id, f.versionOf(d), err)
	}
	for limit := time.Now().Add(waitLimit); ; time.Sleep(restartPause / 10) {
		log, err := os.ReadFile(filepath.Join(b.dir, product+".log"))
		f.must(err)
		if strings.Contains(string(log), raftnode.ErrDamaged.Error()) && strings.Contains(string(log), "members remove "+b.id+" ") {
			break
		}
		if time.Now().After(limit) {
			f.t.Fatalf("%s does not say what its data lack\n%s", b.id, f.story())
		}
	}

	// Follow the printed advice.
	b.kill()
	helper := f.boxes[0]
	if helper == b {
		helper = f.boxes[1]
	}
	ctx, cancel := f.ctx()
	defer cancel()
	var status *show.StatusError
	if err := helper.caller.Call(ctx, helper.fresh, http.MethodDelete, "/api/v3/members/"+b.id, "", nil); !errors.As(err, &status) || status.Code != http.StatusNoContent {
		f.t.Fatalf("remove %s: %v\n%s", b.id, err, f.story())
	}
	f.must(os.Rename(filepath.Join(b.dir, "data", "raft"), filepath.Join(b.f.d.Dir, "damaged")))
	for i, arg := range b.args {
		if strings.HasPrefix(arg, b.id+"=") {
			b.args[i] += ",later"
		}
	}
	b.bringUp()
	f.answers(b, true)
	f.inPlace(l, was, s, b)
}
