package nextupgrade_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/nextupgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// startedWithProbe returns version 1.0.0, as a binary whose probe reports those keys.
func startedWithProbe(t *testing.T, keys []string) *guard.Started {
	t.Helper()
	machine := NewMachine(t)
	keysJSON, _ := json.Marshal(keys)
	script := strings.Replace(Script("1.0.0"), `"reads"`, `"keys":`+string(keysJSON)+`,"reads"`, 1)
	if err := os.WriteFile(machine.Path, []byte(script), 0); err != nil {
		t.Fatal(err)
	}

	started := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.0.0"})
	started.Program.Path = machine.Path
	return started
}

func TestProbeRefusesOnlyIfItCanTell(t *testing.T) {
	// The running binary has verified a feed with the right key.
	site := NewSite(t)
	site.Publish("1.1.0")
	file, err := os.ReadFile(site.Dir + "/kvd.feed")
	if err != nil {
		t.Fatal(err)
	}
	keys := []archive.PublicKey{site.Key.Public()}
	verified, err := feed.Open(file, "kvd", keys)
	if err != nil {
		t.Fatal(err)
	}

	right := []string{keys[0].String()}
	wrong := []string{newKey(t).Public().String()}
	tests := map[string]struct {
		ownKeys     []string       // in the probe of the running binary
		next        guard.Settings // in the probe of the new one
		wantRefusal string         // a part of its text; "" for none
	}{
		"same keys": {
			ownKeys:     right,
			next:        guard.Settings{Keys: right},
			wantRefusal: "",
		},
		"wrong key": {
			ownKeys:     right,
			next:        guard.Settings{Keys: wrong},
			wantRefusal: "cannot verify the feed",
		},
		"no keys yet": {
			ownKeys:     right,
			next:        guard.Settings{},
			wantRefusal: "",
		},
		"a key is added after New": {
			ownKeys:     wrong,
			next:        guard.Settings{Keys: wrong},
			wantRefusal: "",
		},
		"all keys are set after it": {next: guard.Settings{Keys: wrong}, wantRefusal: ""},
		"invalid companion": {
			next:        guard.Settings{Companions: []string{"../kvctl"}},
			wantRefusal: "../kvctl",
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			check := nextupgrade.New(nextupgrade.Config{
				Started:      startedWithProbe(t, tc.ownKeys),
				ProbeTimeout: time.Minute,
				ArchiveKeys:  keys,
				Feed:         func() (string, *feed.Signed) { return "https://site", verified },
			})

			got := check.Probed(t.Context(), archive.Release{}, tc.next)

			if tc.wantRefusal == "" && got != "" {
				t.Errorf("Probed() = %q, want no refusal", got)
			}
			if !strings.Contains(got, tc.wantRefusal) {
				t.Errorf("Probed() = %q, want it to contain %q", got, tc.wantRefusal)
			}
		})
	}
}
