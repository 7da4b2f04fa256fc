//go:build unix

package oldproc

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/oldfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

func TestObsolete(t *testing.T) {
	const own, other archive.Digest = "own", "other"
	type j = journal.Journal
	const running, replacing = journal.PhaseRunning, journal.PhaseReplacing
	accepted := func(version string, rollback bool) j {
		return j{Phase: running, Confirmed: true, New: other, NewVersion: version, Back: rollback}
	}
	shutBy := func(d archive.Digest) *journal.RollbackTarget { return &journal.RollbackTarget{New: d, Shut: true} }
	for name, c := range map[string]struct {
		journal       j
		version, want string
	}{
		"an upgrade":                {accepted("1.3.0", false), "1.2.0", ""},
		"a rollback to a later one": {accepted("1.3.0", true), "1.2.0", ""},
		"a rollback past it":        {accepted("1.1.0", true), "1.2.0", "rolled back"},
		"a downgrade past it":       {accepted("1.1.0", false), "1.2.0", "rolled back"},
		"an unordered upgrade":      {accepted("f00d", false), "beef", ""},
		"an unordered rollback":     {accepted("f00d", true), "beef", "rolled back"},
		"a rollback to it":          {j{Phase: running, Confirmed: true, New: own, Back: true}, "beef", ""},
		"a rollback on trial":       {j{Phase: running, New: other, NewVersion: "1.1.0", Back: true}, "1.2.0", ""},
		"a migration in a trial":    {j{Phase: replacing, New: other, NoWayBack: true}, "1.2.0", "data"},
		"a later migration":         {j{Kept: shutBy(other)}, "1.2.0", "data"},
		"its own earlier migration": {j{Phase: replacing, New: other, Kept: shutBy(own)}, "1.2.0", ""},
	} {
		err := whyObsolete(c.journal, own, c.version)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// Only the lock shows that a process is alive. A file left by a crash has no effect, whatever it contains.
func TestOnlyLockedFilesCount(t *testing.T) {
	p := binfile.Program{Path: filepath.Join(t.TempDir(), "app")}
	for pid, text := range map[int]string{1: "", 2: `{"connections": 1`, 3: `{"state": "finishing", "jobs": 1}`} {
		if err := os.WriteFile(oldfile.Path(p, pid), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	live := oldfile.Entry{OldProcess: api.OldProcess{PID: 4, Version: "1.0.0", State: api.OldFinishing}}
	live.Cut = strings.Repeat("\x00", 9999)
	f, err := oldfile.Create(p, live)
	if err != nil {
		t.Fatal(err)
	}
	others := Find(p, "")
	v := decide.View{Self: "m1", Members: []cluster.Member{{ID: "m1", Healthy: true}, {ID: "m2"}}}
	if got := others.Running(); len(got) != 1 || got[0] != live.OldProcess || others.RefuseCommit(&v, nil) == nil {
		t.Errorf("running: %+v", got)
	}
	if info, _ := f.Stat(); info.Size() != oldfile.Size {
		t.Errorf("the file has %d bytes, so an update may need free space", info.Size())
	}
	f.Close()
	if got := others.Running(); len(got) != 0 || others.RefuseCommit(&v, nil) != nil {
		t.Errorf("running after the exit: %+v", got)
	}
	answers := map[string]peerapi.Report{"m2": {Old: []api.OldProcess{live.OldProcess}}}
	if err := others.RefuseCommit(&v, answers); err == nil || !strings.Contains(err.Error(), "on m2 as process 4") {
		t.Errorf("with an old process on another member: %v", err)
	}
}
