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
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The output of a probe that fails during a run is in its member's status. It is not in the record, from which an older
// library version would show it to every caller.
func TestOutputOfAProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		s, err := f.At("m2").Status(f.Ctx)
		f.Must(err)
		f.Must(os.WriteFile(filepath.Join(filepath.Dir(s.ProgramPath), "broken"), nil, 0o600))
		script := strings.Replace(Script("1.1.0"), "\n", "\nif [ -e \"${0%/*}/broken\" ]; then echo password=secret; exit 1; fi\n", 1)
		_, err = f.At("m1").Stage(f.Ctx, strings.NewReader(string(PackedAs(t, "1.1.0", script))), upgrade.StageOptions{Size: -1})
		f.Must(err)
		f.Rest()
		_, err = f.At("m1").Start(f.Ctx, upgrade.StartOptions{})
		f.Must(err)
		if r := f.Ends(); r.Status != tracking.Failed || r.FailedMember != "m2" {
			t.Fatal(r.FinalState)
		}
		if s, err = f.At("m2").Status(f.Ctx); err != nil || !slices.Equal(s.Members[1].Output, []string{"password=secret"}) {
			t.Errorf("%v, %+v", err, s.Members)
		}
		for key, value := range f.BackUp() {
			if strings.Contains(string(value), "secret") {
				t.Errorf("%s on record: %s", key, value)
			}
		}
	})
}
