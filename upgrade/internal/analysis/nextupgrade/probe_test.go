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

func TestProbeRefusesOnlyIfItCanTell(t *testing.T) {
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
	right, wrong := []string{keys[0].String()}, []string{newKey(t).Public().String()}
	for name, c := range map[string]struct {
		own  []string // in the probe of the running binary
		next guard.Settings
		want string
	}{
		"same keys":                 {right, guard.Settings{Keys: right}, ""},
		"wrong key":                 {right, guard.Settings{Keys: wrong}, "cannot verify the feed"},
		"no keys yet":               {right, guard.Settings{}, ""},
		"a key is added after New":  {wrong, guard.Settings{Keys: wrong}, ""},
		"all keys are set after it": {nil, guard.Settings{Keys: wrong}, ""},
		"invalid companion":         {nil, guard.Settings{Companions: []string{"../kvctl"}}, "../kvctl"},
	} {
		m := NewMachine(t)
		own, _ := json.Marshal(c.own)
		script := strings.Replace(Script("1.0.0"), `"reads"`, `"keys":`+string(own)+`,"reads"`, 1)
		if err := os.WriteFile(m.Path, []byte(script), 0); err != nil {
			t.Fatal(err)
		}
		started := guard.NewStarted(guard.Identity{Product: "kvd", Version: "1.0.0"})
		started.Program.Path = m.Path
		check := nextupgrade.New(nextupgrade.Config{
			Started: started, ProbeTimeout: time.Minute, ArchiveKeys: keys,
			Feed: func() (string, *feed.Signed) { return "https://site", verified },
		})
		got := check.Probed(t.Context(), archive.Release{}, c.next)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
