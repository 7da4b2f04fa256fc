package turn_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// dataFleet is a fleet whose members have data, into which each version writes its name as their format.
// edit may be nil.
func dataFleet(t *testing.T, edit func(*Config), ids ...string) (f *Cluster, data func() string) {
	dir := t.TempDir()
	read := func(path string) (string, error) {
		b, err := os.ReadFile(path)
		return string(b), err
	}
	f = NewClusterWith(t, func(c *Config) {
		path := filepath.Join(dir, string(c.Cluster.Self()))
		version := c.Started.Identity.Version
		files := datafiles.New(datafiles.Config{Path: path, Version: version, Format: read, Logger: c.Logger}, "")
		if err := c.Started.PrepareData(files); err != nil {
			t.Error(err)
		}
		if err := os.WriteFile(path, []byte(version), 0o600); err != nil {
			t.Error(err)
		}
		c.Stop = func(context.Context) error { return nil }
		c.Readable = files.Readable
		c.Restart.Confirm = files.Confirmed
		c.Committed = func(context.Context) error { return files.Forget() }
		if edit != nil {
			edit(c)
		}
	}, ids...)
	return f, func() string { // returns the data outcome of m1: kind and text
		var all []string
		paths, _ := filepath.Glob(filepath.Join(dir, "m1.*"))
		for _, path := range paths {
			text, _ := read(path)
			all = append(all, strings.Split(filepath.Base(path), ".")[1]+" "+text)
		}
		return strings.Join(all, ", ")
	}
}

func refusesBack(f *Cluster, opt RollbackOptions, reason, member, remedy string) {
	f.T.Helper()
	before := f.Machines["m1"].Run().ID
	_, err := f.At("m1").Rollback(f.Ctx, opt)
	var no *Refusal
	if !errors.As(err, &no) || no.Reason != reason || no.Member != member || !strings.Contains(no.Remedy, remedy) ||
		f.Machines["m1"].Run().ID != before {
		f.T.Fatalf("want %s of %s before any run: %#v", reason, member, err)
	}
}

// Each member restores its own copy of the data, which the status and the run's result report.
func TestRollbackRestoresData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, kept := dataFleet(t, nil, "m1", "m2", "m3")
		f.Install("1.1.0")
		refusesBack(f, RollbackOptions{}, "DataNotReadable", "m1", "rollback --restore-data")
		end, _ := f.RollsBack("m1", RollbackOptions{RestoreData: true}).Ending()
		if d := end.Data; d.Outcome != tracking.DataReplaced || !strings.Contains(d.Text, d.Rest) ||
			!strings.Contains(d.Rest, d.Member+".aside.") {
			t.Errorf("the end of the run says %+v", d)
		}
		status, err := f.At("m2").Status(f.Ctx)
		f.Must(err)
		for _, m := range status.Members {
			if m.Data == nil || m.Data.Outcome != tracking.DataReplaced || len(m.Data.Aside) != 1 {
				t.Errorf("status says of %s: %+v", m.ID, m.Data)
			}
		}
		if got := kept(); got != "aside 1.1.0" {
			t.Errorf("kept are: %s", got)
		}
		f.Must(f.At("m1").Commit(f.Ctx, CommitOptions{}))
		if f.Rest(); kept() != "" {
			t.Errorf("after the commit: %s", kept())
		}
	})
}

// replica is a member of a cluster over raft.
type replica struct{ cluster.Membership }

func (r replica) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := r.Membership.Members(ctx)
	for i := range all {
		all[i].Replicated = true
	}
	return all, err
}

// A member that cannot restore its data is named before anything begins.
func TestRestoreIsRefused(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, c := range map[string]struct {
		edit           func(*Config)
		reason, member string
	}{
		"over raft": {func(c *Config) {
			if c.Started.Identity.Version != "1.0.0" { // an older library version does not report this
				c.Cluster = replica{c.Cluster}
			}
		}, "DataReplicated", "m1"},
		"without copies": {func(c *Config) {
			if c.Cluster.Self() == "m3" {
				*Private[*datafiles.Set](c.Started) = nil
			}
		}, "NoCopy", "m3"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, _ := dataFleet(t, c.edit, "m1", "m2", "m3")
				f.Install("1.1.0")
				refusesBack(f, RollbackOptions{RestoreData: true}, c.reason, c.member, "without restoring")
			})
		})
	}
}

// If the data turn out to be unreadable only after Stop, or may still be open, the same binary starts again.
func TestRollbackIsCalledOffAfterStop(t *testing.T) {
	for want, restore := range map[string]bool{"1.0.0 cannot read the data": false, "may still be open: busy": true} {
		synctest.Test(t, func(t *testing.T) {
			f, kept := dataFleet(t, func(c *Config) {
				c.Readable = nil // as where Format waits for the server's lock
				c.Stop = func(context.Context) error { return errors.New("busy") }
			}, "m1")
			f.Install("1.1.0")
			_, err := f.At("m1").Rollback(f.Ctx, RollbackOptions{RestoreData: restore})
			f.Must(err)
			if r := f.Ends(); !strings.Contains(r.FinalState, want) || f.Machines["m1"].Installed() != "1.1.0" ||
				!strings.HasSuffix(kept(), " 1.0.0") {
				t.Errorf("%s; kept are: %s", r.FinalState, kept())
			}
		})
	}
}

// If the copies of the data cannot be prepared, the turn fails with the cause, and nothing is stopped.
func TestDataFailTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := dataFleet(t, nil, "m1")
		note := filepath.Join(filepath.Dir(f.Machines["m1"].Path), ".kvd.data.json")
		f.Once(InState("m1", tracking.Claimed), func() { f.Must(errors.Join(os.RemoveAll(note), os.Mkdir(note, 0o700))) })
		r := f.Install("1.1.0")
		if r.Reason != "PrepareFailed" || !strings.Contains(r.FinalState, "copies of the data: ") ||
			!strings.Contains(r.FinalState, note) || f.Machines["m1"].Installed() != "1.0.0" {
			t.Errorf("%s: %s", r.Reason, r.FinalState)
		}
	})
}

// A commit applies only once. It does not apply again when a restored backup brings it back into the record.
func TestRestoredCommitRemovesNoData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, kept := dataFleet(t, func(c *Config) {
			c.ConfirmTimeout = 30 * time.Second
			UnreadyAs(c, "1.2.0", "the port is taken")
		}, "m1")
		f.Install("1.1.0")
		f.Must(f.At("m1").Commit(f.Ctx, CommitOptions{}))
		f.Rest()
		backup := f.BackUp()
		if end, _ := f.Install("1.2.0").Ending(); end.Reason != "PutBack" || end.Data.Outcome != tracking.DataReplaced {
			t.Fatalf("%+v", end)
		}
		if f.Restore(backup); kept() != "aside 1.2.0" {
			t.Errorf("kept are: %s", kept())
		}
	})
}

// With manual wiring, the record and the archives may be stored in the data directory.
func TestOwnFilesAreNoData(t *testing.T) {
	m := NewMachine(t)
	dir := t.TempDir()
	record, err := tracking.NewFile(filepath.Join(dir, "record.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer record.Close()
	hosttest.WriteFile(t, dir, "archives/blob", "x")
	hosttest.WriteFile(t, dir, "table", "x")
	files := datafiles.New(datafiles.Config{Path: dir}, "")
	m.Edit = func(c *Config) {
		*Private[*datafiles.Set](c.Started), c.Tracking, c.StoreDir = files, record, filepath.Join(dir, "archives")
	}
	p := m.Boot()
	p.Kill(ErrKilled)
	<-p.Ended
	if n := files.Needs().Files; n != 2 { // the directory and the table
		t.Errorf("%d files would be copied", n)
	}
}

// An earlier library restores the copy of data that it cannot read, also if their format is the same.
func TestBakeStaysAwayFromAnEarlierLibrary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := dataFleet(t, func(c *Config) { c.BakeTime, c.Readable = time.Hour, nil }, "m1")
		f.Install("1.1.0")
		for range 3 {
			f.At("m1").Kill(ErrKilled)
			time.Sleep(time.Minute)
		}
		if b := f.At("m1").Snapshot().Bake; f.Versions() != "m1 1.1.0" || !strings.Contains(b.Alarm, "might overwrite the data with the copy") {
			t.Errorf("%s, %+v", f.Versions(), b)
		}
	})
}
