package upgradecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func TestRepaired(t *testing.T) {
	path := filepath.Join(t.TempDir(), "provd")
	mark := binfile.DamagePath(binfile.Program{Path: path})
	for _, file := range []string{path, mark} {
		if err := os.WriteFile(file, []byte("{}"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args   []string
		code   int
		want   string
		marked bool
	}{
		{[]string{"--program", path, "m2"}, CodeUsage, "repaired takes no arguments", true},
		{[]string{"--program", path + "x"}, CodeUsage, "cannot find the server's binary", true},
		{[]string{"--program", filepath.Dir(path)}, CodeUsage, "is not an executable file", true},
		{[]string{"--program", path}, 0, "no longer counts as damaged", false},
		{[]string{"--program", path}, 0, "Nothing changed", false},
	} {
		r := run(t, setup{args: append([]string{"upgrade", "repaired"}, c.args...)})
		_, err := os.Stat(mark)
		text := strings.Join(strings.Fields(r.text()), " ")
		if r.code != c.code || !strings.Contains(text, c.want) || (err == nil) != c.marked {
			t.Errorf("%s\nwant exit code %d and %q; the mark should remain: %v (%v)", text, c.code, c.want, c.marked, err)
		}
	}
}

func TestStatusNamesTheRepair(t *testing.T) {
	hint := func(words ...string) string { return "provd upgrade " + strings.Join(words, " ") }
	v := term.View{Width: 100, Hint: hint}
	for path, want := range map[string]string{
		"":           "provd upgrade repaired  # on m2",
		"/srv/provd": "/srv/provd upgrade repaired  # on m2",
		"/srv/other": "provd upgrade repaired --program /srv/other  # on m2",
	} {
		s := api.Status{Status: "idle", Members: []api.StatusMember{
			{ID: "m1", Healthy: true, Version: "1.0"},
			{ID: "m2", Healthy: true, Version: "1.0", ProgramPath: path, Damaged: "1.1 rejected log entry 7"},
		}}
		text := strings.Join(screen.StepLines(v, &s, situation.Of(&s, s.ObservedAt).Next), "\n")
		if !strings.Contains(text, want) || !strings.Contains(text, "stop m2") || strings.Contains(text, "put-back") {
			t.Errorf("for the binary %q:\n%s\nwant %q", path, text, want)
		}
	}
}
