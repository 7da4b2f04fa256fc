package turn_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The output of a probe that fails during a run is in its member's status. It is not in the record, from which an older
// library version would show it to every caller.
func TestOutputOfAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The new binary prints a secret and fails, but only on m2, where a file named broken is next to it.
		cluster := NewCluster(t, "m1", "m2", "m3")
		status, err := cluster.At("m2").Status(cluster.Ctx)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(filepath.Dir(status.ProgramPath), "broken"), nil, 0o600))
		const failIfBroken = `if [ -e "${0%/*}/broken" ]; then echo password=secret; exit 1; fi`
		script := strings.Replace(Script("1.1.0"), "\n", "\n"+failIfBroken+"\n", 1)
		release := strings.NewReader(string(PackedAs(t, "1.1.0", script)))
		_, err = cluster.At("m1").Stage(cluster.Ctx, release, api.StageOptions{Size: -1})
		must(t, err)
		cluster.Rest()

		_, err = cluster.At("m1").Start(cluster.Ctx, upgrade.StartOptions{})
		must(t, err)
		run := cluster.Ends()
		if run.Status != tracking.Failed || run.FailedMember != "m2" {
			t.Fatalf("the run is %s at %q, want failed at m2: %s", run.Status, run.FailedMember, run.FinalState)
		}

		status, err = cluster.At("m2").Status(cluster.Ctx)
		must(t, err)
		want := []string{"password=secret"}
		if got := status.Members[1].Output; !slices.Equal(got, want) {
			t.Errorf("output of m2: got %q, want %q", got, want)
		}
		for key, value := range cluster.BackUp() {
			if strings.Contains(string(value), "secret") {
				t.Errorf("the record has the output under %s: %s", key, value)
			}
		}
	})
}
