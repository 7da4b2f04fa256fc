package reversal

import (
	"os"
	"strings"
	"testing"
)

var all = []Obstacle{Disabled, NoTarget, Migrated, Barrier, Revoked, Unreadable, Unanswered, Unvouched,
	Noted, Diverged, Withdrawn, Superseded, Failed, Alarmed, DataRestored}

// released returns whether commit 43dd3320 allowed a rollback. Each expression is that of the code named beside it.
func released(f Facts, occasion Occasion) bool {
	noWayBack := f[Migrated] || f[Unreadable] // the journal has one field for both
	switch occasion {
	case AtStart, OnPutBack: // Found.Recovery, inventory.choose
		return !(noWayBack || f[NoTarget])
	case InTrial: // TrialCanFail, MayReject, Withdraw, Standing
		return !f[Disabled] && !noWayBack && !f[NoTarget]
	case AfterAcceptance: // WhyNoRollback, mayFailBake
		why := f[Disabled] || f[NoTarget] || noWayBack || f[Revoked] || f[Unanswered]
		return !why && !f[Noted] && !f[Unvouched]
	case OnRequest: // checkTarget, checkData, PossibleRollback
		return !(f[NoTarget] || noWayBack || f[Barrier] || f[Unanswered])
	case AsAdvice: // rollbackAdvisable
		return !f[NoTarget] && !f[Migrated] && !f[Withdrawn] && !f[Diverged] && !f[Superseded]
	}
	return false // a restored binary was not observed
}

func TestDiffersFromReleasedOnlyAsIntended(t *testing.T) {
	f := Facts{}
	for combination := range 1 << len(all) {
		for i, obstacle := range all {
			f[obstacle] = combination&(1<<i) != 0
		}
		cannotReturn := f[Disabled] || f[NoTarget] || f[Migrated] || f[Barrier] || f[Noted]
		mustNotReturn := f[Withdrawn] || f[Revoked] || f[Failed] || f[Alarmed] || f[DataRestored]
		targetUnusable := f[NoTarget] || f[Migrated] || f[Barrier] || f[Noted] || f[DataRestored]
		intended := map[Occasion]bool{
			AfterFailedStart: !targetUnusable && !f[Withdrawn] && !f[Revoked],
			AfterAcceptance:  released(f, AfterAcceptance) && !f[Barrier],
			AfterRollback:    !cannotReturn && !mustNotReturn,
			OnRequest:        released(f, OnRequest) && !f[Unvouched],
			OnPutBack:        released(f, OnPutBack) && !f[Unvouched],
			AsAdvice:         released(f, AsAdvice) && !f[Alarmed] && !f[Unreadable],
		}

		for occasion := AtStart; occasion <= AsAdvice; occasion++ {
			want, differs := intended[occasion]
			if !differs {
				want = released(f, occasion)
			}
			got := Decide(f, occasion)
			if got.Allows() != want || f[got.Reason] == want {
				t.Fatalf("occasion %d with %v: got %+v, want allowed = %v", occasion, f, got, want)
			}
		}
	}
}

func TestHangingHook(t *testing.T) {
	for occasion, want := range map[Occasion]Verdict{InTrial: Allowed, AfterAcceptance: Unknown, OnRequest: Barred} {
		if got := Decide(Facts{Unanswered: true}, occasion).Verdict; got != want {
			t.Errorf("occasion %d: verdict %d, want %d", occasion, got, want)
		}
	}
}

// The columns of the manual's table are the occasions, in their order.
func TestManualHasTheRules(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/rollbacks.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, obstacle := range all {
		_, rest, found := strings.Cut(string(page), "\n| `"+string(obstacle)+"` |")
		if !found {
			t.Fatalf("the table lacks %s", obstacle)
		}

		cells := strings.Split(rest, "|")[1:]
		for occasion := AtStart; occasion <= AsAdvice; occasion++ {
			marked := strings.TrimSpace(cells[occasion]) == "x"
			if allowed := Decide(Facts{obstacle: true}, occasion).Allows(); marked == allowed {
				t.Errorf("%s on occasion %d: marked %v, allowed %v", obstacle, occasion, marked, allowed)
			}
		}
	}
}
