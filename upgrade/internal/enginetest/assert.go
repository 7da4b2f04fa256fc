package enginetest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// InBubble runs f as a subtest in its own testing/synctest bubble.
func InBubble(t *testing.T, name string, f func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

// WantRolledBack boots m and checks that it has rolled back from 1.1.0 to 1.0.0 for a reason that contains why. It also
// checks that the run has failed, and that 1.1.0 starts again only if the failed-before check is skipped.
func WantRolledBack(t *testing.T, m *Machine, why string) {
	t.Helper()
	p := m.Boot()
	defer p.End()
	if s := p.Guard; s.PutBackFrom != "1.1.0" || !strings.Contains(s.PutBackWhy, why) || s.Identity.Version != "1.0.0" {
		t.Errorf("runs %s, put back from %q: %q; want %q", s.Identity.Version, s.PutBackFrom, s.PutBackWhy, why)
	}
	r, err := p.EndOfRun()
	if err != nil || r.Status != tracking.Failed || r.Reason != reasons.PutBack || r.FailedMember != "m1" ||
		!strings.Contains(r.FinalState, why) {
		t.Errorf("%v: the run is %s %s: %s", err, r.Status, r.Reason, r.FinalState)
	}
	synctest.Wait() // let it finish its writes after the run
	if left := m.Leftovers(); len(left) > 0 {
		t.Errorf("left beside the program: %v", left)
	}
	// The failed release is remembered, and refused unless the operator skips that check.
	if err := p.Unstage(t.Context(), api.UnstageOptions{}); err != nil {
		t.Fatal(err)
	}
	Stage(t, p, "1.1.0")
	_, err = p.Start(t.Context(), upgrade.StartOptions{})
	if no := WantRefusal(t, err, upgrade.NotReady, reasons.PrerequisiteFailed); !strings.Contains(no.Message, "rolled back here before") {
		t.Error(no.Message)
	}
	if _, err := p.Start(t.Context(), upgrade.StartOptions{Skip: []string{"failed-before"}}); err != nil {
		t.Error(err)
	}
}

// WantRefusal fails unless err is a refusal of that kind and reason, with a message and a remedy.
func WantRefusal(t testing.TB, err error, kind upgrade.Kind, reason string) *upgrade.Refusal {
	t.Helper()
	no := RefusedFor(t, err, reason)
	if no.Kind != kind {
		t.Fatalf("refused as %s %s (%s), want %s %s", no.Kind, no.Reason, no.Message, kind, reason)
	}
	return no
}

// CheckOf returns the check id of member; zero if there is none.
func CheckOf(all []api.Check, member, id string) api.Check {
	i := slices.IndexFunc(all, func(k api.Check) bool { return k.ID == id && k.Member == member })
	if i < 0 {
		return api.Check{}
	}
	return all[i]
}

// RefusedFor fails unless err is a refusal for that reason.
func RefusedFor(t testing.TB, err error, reason string) *upgrade.Refusal {
	t.Helper()
	var no *upgrade.Refusal
	if !errors.As(err, &no) || no.Reason != reason {
		t.Fatalf("%v, want a refusal for %s", err, reason)
	}
	if no.Message == "" || no.Remedy == "" {
		t.Errorf("it does not say what happened, or what to do: %+v", no)
	}
	return no
}
