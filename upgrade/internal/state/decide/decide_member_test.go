package decide

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

// The steps of the follower m2 in its own turn.
func TestDecideMember(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*View)
		want outcome
	}{
		"granted: claims": {func(v *View) { v.turnOf2(tracking.Granted, nil) },
			outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:claimed"}},
		"granted and cancelled: waits": {func(v *View) { v.turnOf2(tracking.Granted, nil); v.Run.Wish = tracking.Cancel }, outcome{}},
		"granted again after its failure, by a leader from before waves": {func(v *View) {
			v.turnOf2(tracking.Granted, nil)
			v.Run.Wave = tracking.Wave{Of: v.Run.ID, Failed: []tracking.Failure{{Member: "m2", Reason: "PutBack"}}}
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"claimed: prepares":             {func(v *View) { v.turnOf2(tracking.Claimed, nil) }, outcome{Do: ActPrepare}},
		"claimed and cancelled":         {func(v *View) { v.turnOf2(tracking.Claimed, nil); v.Run.Wish = tracking.Cancel }, outcome{Do: ActSwap, Status: tracking.Working}},
		"claimed by an earlier process": {func(v *View) { v.turnOf2(tracking.Claimed, func(t *tracking.Turn) { t.OldBoot = "b0" }) }, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:claimed"}},
		"interrupted too often": {func(v *View) {
			v.turnOf2(tracking.Claimed, func(t *tracking.Turn) { t.OldBoot, t.Attempt = "b0", MaxAttempts })
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"claimed, runs the new one": {func(v *View) { v.turnOf2(tracking.Claimed, nil); v.Local.Digest = "new" }, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:rejoining"}},
		"prepared: asks":            {func(v *View) { v.turnOf2(tracking.Prepared, nil) }, outcome{Do: ActRequestRestart}},
		"prepared, in grace":        {func(v *View) { v.turnOf2(tracking.Prepared, nil); v.Local.GraceLeft = time.Second }, outcome{}},
		"asked: waits": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Local.Drained = true
			v.Local.Nonce = "n"
		}, outcome{}},
		"asked too long ago: asks again": {func(v *View) {
			v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
			v.Local.Drained = true
			v.Local.Nonce = "n"
			v.Local.LeaseExpired = true
		}, outcome{Do: ActRequestRestart}},
		"answered: restarts": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.Asked, t.Answer = "n", "n" })
			v.Local.Drained = true
			v.Local.Nonce = "n"
		}, outcome{Do: ActInstallAndRestart}},
		"answer is for an earlier process": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.Asked, t.Answer = "n", "n" })
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:prepared"}},
		"answered too late": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.Asked, t.Answer = "n", "n" })
			v.Local.Drained = true
			v.Local.Nonce = "n"
			v.Local.LeaseExpired = true
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:prepared"}},
		"restart aborted": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.OldBoot = "b0" })
			v.Local.RestartError = "exec format error"
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"rolled back: reports that before any other work": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.OldBoot = "b0" })
			v.Local.RollbackReason = "ended 3 times"
			v.Local.VerifiedSums = ""
			v.Local.StaleBlobs = true
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"cannot roll back: reports that first": {func(v *View) {
			v.turnOf2(tracking.Restarting, func(t *tracking.Turn) { t.OldBoot = "b0" })
			v.Local.Digest = "new"
			v.Local.CannotRollBack = "ended 3 times, and no program is kept"
			v.Local.StaleBlobs = true
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"installed manually: fails in any state": {func(v *View) {
			v.turnOf2(tracking.Accepted, nil)
			v.Local.InstalledManually = true
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"installed manually before the claim": {func(v *View) {
			v.turnOf2(tracking.Granted, nil)
			v.Local.InstalledManually = true
		}, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"rejoining with the old binary": {func(v *View) { v.turnOf2(tracking.Rejoining, nil) }, outcome{Do: ActSwap, Status: tracking.Working, Turns: "m2:failed"}},
		"rejoining: reports its health": {func(v *View) {
			v.turnOf2(tracking.Rejoining, func(t *tracking.Turn) { t.NewBoot = "b2" })
			v.Local.Digest = "new"
			v.Local.Rejoin = &tracking.Rejoin{Run: "R", Boot: "b2"}
		}, outcome{Do: ActReport}},
		"accepted: reports its result":     {func(v *View) { v.turnOf2(tracking.Accepted, nil); v.Local.Digest = "new" }, outcome{Do: ActReport}},
		"lacks the release":                {func(v *View) { v.Local.VerifiedSums = "" }, outcome{Do: ActFetchRelease}},
		"runs it, so it holds it":          {func(v *View) { v.turnOf2(tracking.Accepted, nil); v.Local.Digest, v.Local.VerifiedSums = "new", "" }, outcome{Do: ActReport}},
		"not checked yet":                  {func(v *View) { v.report("m2", func(r *tracking.Report) { r.Checked = nil }) }, outcome{Do: ActCheck}},
		"turn gone, something left behind": {func(v *View) { v.Local.NeedsCleanup = true }, outcome{Do: ActCleanUp}},
	} {
		t.Run(name, func(t *testing.T) {
			v := three()
			v.Self = "m2"
			v.Boot = "b2"
			v.Local.Addr = "http://m2"
			c.edit(&v)
			if diff := cmp.Diff(c.want, outcomeOf(v)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A standalone server that is not the leader yet keeps polling, because its election does not change the record.
func TestDecideStandaloneWithoutLeader(t *testing.T) {
	for _, leader := range []string{"m2", ""} {
		v := three()
		v.Self = "m2"
		v.Boot = "b2"
		v.Local.Addr = "http://m2"
		v.Members = v.Members[1:2]
		v.lead(leader)
		v.turnOf2(tracking.TurnFailed, nil)
		switch s := Next(v); {
		case leader == "" && (s.Do != ActNothing || s.Wait <= 0):
			t.Errorf("nobody leads: does %q, looks again after %v", s.Do, s.Wait)
		case leader != "" && s.Do != ActSwap:
			t.Errorf("it leads: does %q", s.Do)
		}
	}
}

// Drained clients wait only seconds for the coordinator's answer, and a little longer after each late answer.
func TestAnswerTimeoutGrows(t *testing.T) {
	for _, c := range []struct {
		asked    time.Duration
		silences int
		want     Step
	}{
		{4 * time.Second, 0, Step{Wait: 500 * time.Millisecond}},
		{5 * time.Second, 0, Step{Do: ActUndrain, Wait: 5 * time.Second}},
		{7 * time.Second, 1, Step{Wait: 500 * time.Millisecond}},
		{10 * time.Second, 1, Step{Do: ActUndrain, Wait: 10 * time.Second}},
		{20 * time.Second, 9, Step{Do: ActUndrain, Wait: time.Minute}},
	} {
		v := three()
		v.turnOf2(tracking.Prepared, func(t *tracking.Turn) { t.Asked = "n" })
		v.Self = "m2"
		v.Boot = "b2"
		v.Local.Addr = "http://m2"
		v.Local.Drained = true
		v.Local.Nonce = "n"
		v.Local.RequestAge = c.asked
		v.Local.UnansweredRequests = c.silences
		if s := Next(v); s.Do != c.want.Do || s.Wait != c.want.Wait {
			t.Errorf("asked %v ago, after %d in vain: %q, wait %v; want %q, %v", c.asked, c.silences, s.Do, s.Wait, c.want.Do, c.want.Wait)
		}
	}
}
