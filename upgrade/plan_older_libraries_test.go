package upgrade_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// builtWith returns a binary of 1.1.0 that shows the given library version, in its file and in its probe.
func builtWith(library string) string { return listing("leaderlast(" + library + ")") }

// groupWith returns the entry that has a lack about the topic, which the plan must state exactly once.
func groupWith(t *testing.T, plan *PlanReport, topic string) (found api.OlderLibrary) {
	t.Helper()
	count := 0
	for _, group := range plan.OlderLibraries {
		for _, lack := range group.Lacks {
			if strings.Contains(lack, topic) {
				found = group
				count++
			}
		}
	}
	if count != 1 {
		t.Fatalf("the plan has %d lacks about %q, want 1: %+v", count, topic, plan.OlderLibraries)
	}
	return found
}

func TestPlanNamesOlderLibraries(t *testing.T) {
	InBubble(t, "all are current", func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		stageBinary(t, f.At("m1"), builtWith(features.LibraryVersion))

		plan, err := f.At("m1").Plan(t.Context(), CheckOptions{})
		f.Must(err)

		if text, _ := json.Marshal(plan.OlderLibraries); string(text) != "[]" {
			t.Errorf("got %s, want [], since null stands for an older server", text)
		}
	})

	InBubble(t, "an older new binary", func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		stageBinary(t, f.At("m1"), builtWith("0.6.0"))

		plan, err := f.At("m2").Plan(t.Context(), CheckOptions{})
		f.Must(err)

		group := groupWith(t, &plan, "snapshot-trial")
		if len(plan.OlderLibraries) != 1 || group.Release != "1.1.0" || len(group.Members) > 0 {
			t.Errorf("got %+v, want one entry for the release 1.1.0", plan.OlderLibraries)
		}
	})

	InBubble(t, "an older rollback target", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		asked := f.At("m1")
		WriteBinary(t, asked.Guard.Program.PreviousPath(), builtWith("0.5.0"))

		plan := planFor(t, asked, Packed(t, "1.1.0"))
		group := groupWith(t, &plan, "does not observe a rollback")
		if group.RollbackTarget != "1.0.0" || !slices.Equal(group.Versions, []string{"0.5.0"}) {
			t.Errorf("got %+v, want the rollback target 1.0.0 with 0.5.0", group)
		}

		// The next upgrade replaces that target.
		if plan := planFor(t, asked, Packed(t, "1.2.0")); len(plan.OlderLibraries) > 0 {
			t.Errorf("got %+v, want nothing", plan.OlderLibraries)
		}
	})
}

func planFor(t *testing.T, p *Proc, packed []byte) PlanReport {
	t.Helper()
	head, err := archive.ReadHead(bytes.NewReader(packed), int64(len(packed)))
	if err != nil {
		t.Fatal(err)
	}
	plan, err := p.Plan(t.Context(), CheckOptions{Head: &head})
	if err != nil {
		t.Fatal(err)
	}
	return plan
}
