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
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// clusterWithData returns a cluster whose members have data, into which each version writes its name as their format.
// edit may be nil. kept lists the files that m1 keeps next to its data, each with its kind and its contents.
func clusterWithData(t *testing.T, edit func(*Config), ids ...string) (_ *Cluster, kept func() string) {
	dir := t.TempDir()
	read := func(path string) (string, error) {
		contents, err := os.ReadFile(path)
		return string(contents), err
	}

	configure := func(c *Config) {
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
	}

	kept = func() string {
		var all []string
		paths, _ := filepath.Glob(filepath.Join(dir, "m1.*"))
		for _, path := range paths {
			kind := strings.Split(filepath.Base(path), ".")[1]
			contents, _ := read(path)
			all = append(all, kind+" "+contents)
		}
		return strings.Join(all, ", ")
	}
	return NewClusterWith(t, configure, ids...), kept
}

// wantRollbackRefused asks m1 for a rollback, and ends the test unless that is refused before any run begins. The
// refusal must have the reason and the member of want, and its remedy must contain that of want.
func wantRollbackRefused(t *testing.T, cluster *Cluster, opt api.RollbackOptions, want Refusal) {
	t.Helper()
	runBefore := cluster.Machines["m1"].Run().ID

	_, err := cluster.At("m1").Rollback(cluster.Ctx, opt)

	var got *Refusal
	if !errors.As(err, &got) || got.Reason != want.Reason || got.Member != want.Member {
		t.Fatalf("rollback: got %#v, want the refusal %s of %s", err, want.Reason, want.Member)
	}
	wantContains(t, "remedy", got.Remedy, want.Remedy)
	if run := cluster.Machines["m1"].Run().ID; run != runBefore {
		t.Fatalf("the record has the run %s, want still %s", run, runBefore)
	}
}

// Each member restores its own copy of the data, which the status and the run's result report.
func TestRollbackRestoresData(t *testing.T) {
	tiertest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cluster, kept := clusterWithData(t, nil, "m1", "m2", "m3")
		cluster.Install("1.1.0")

		// A plain rollback is refused, and names the option.
		wantRollbackRefused(t, cluster, api.RollbackOptions{},
			Refusal{Reason: "DataNotReadable", Member: "m1", Remedy: "rollback --restore-data"})

		// With the option, the newer data are moved aside, and the result says where.
		ending, _ := cluster.RollsBack("m1", api.RollbackOptions{RestoreData: true}).Ending()
		wantEqual(t, "outcome for the data", ending.Data.Outcome, tracking.DataReplaced)
		wantContains(t, "text of the outcome", ending.Data.Text, ending.Data.Rest)
		wantContains(t, "path of the newer data", ending.Data.Rest, ending.Data.Member+".aside.")

		status, err := cluster.At("m2").Status(cluster.Ctx)
		must(t, err)
		for _, member := range status.Members {
			data := member.Data
			if data == nil || data.Outcome != tracking.DataReplaced || len(data.Aside) != 1 {
				t.Errorf("data of %s: got %+v, want them replaced, with one file aside", member.ID, data)
			}
		}
		wantEqual(t, "kept after the rollback", kept(), "aside 1.1.0")

		// A commit deletes what was moved aside.
		must(t, cluster.At("m1").Commit(cluster.Ctx, api.CommitOptions{}))
		cluster.Rest()
		wantEqual(t, "kept after the commit", kept(), "")
	})
}

// A rollback is refused before the server stops, even if Format is just answering the library's periodic question.
func TestRollbackIsRefusedWhileFormatIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := make(chan struct{})
		cluster, _ := clusterWithData(t, func(c *Config) {
			files := *Private[*datafiles.Set](c.Started)
			format := files.Format
			files.Format = func(path string) (string, error) {
				select {
				case asked <- struct{}{}:
					time.Sleep(time.Second)
				default: // the test is not waiting
				}
				return format(path)
			}
		}, "m1")
		cluster.Install("1.1.0")

		<-asked

		wantRollbackRefused(t, cluster, api.RollbackOptions{}, Refusal{Reason: "DataNotReadable", Member: "m1"})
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
	tests := []struct {
		name string
		edit func(*Config)
		want Refusal
	}{
		{
			name: "over raft",
			edit: func(c *Config) {
				if c.Started.Identity.Version != "1.0.0" { // only the new version is replicated
					c.Cluster = replica{c.Cluster}
				}
			},
			want: Refusal{Reason: "DataReplicated", Member: "m1", Remedy: "without restoring"},
		},
		{
			name: "without copies",
			edit: func(c *Config) {
				if c.Cluster.Self() == "m3" {
					*Private[*datafiles.Set](c.Started) = nil
				}
			},
			want: Refusal{Reason: "NoCopy", Member: "m3", Remedy: "without restoring"},
		},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			cluster, _ := clusterWithData(t, tt.edit, "m1", "m2", "m3")
			cluster.Install("1.1.0")

			wantRollbackRefused(t, cluster, api.RollbackOptions{RestoreData: true}, tt.want)
		})
	}
}

// If the data turn out to be unreadable only after Stop, or may still be open, the same binary starts again.
func TestRollbackIsCalledOffAfterStop(t *testing.T) {
	tests := []struct {
		name        string
		restoreData bool
		wantState   string
	}{
		{name: "unreadable", restoreData: false, wantState: "1.0.0 cannot read the data"},
		{name: "still open", restoreData: true, wantState: "may still be open: busy"},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			cluster, kept := clusterWithData(t, func(c *Config) {
				c.Readable = nil // as where Format waits for the server's lock
				c.Stop = func(context.Context) error { return errors.New("busy") }
			}, "m1")
			cluster.Install("1.1.0")

			_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{RestoreData: tt.restoreData})
			must(t, err)
			run := cluster.Ends()

			wantContains(t, "final state", run.FinalState, tt.wantState)
			wantInstalled(t, cluster.Machines["m1"], "1.1.0")
			if got := kept(); !strings.HasSuffix(got, " 1.0.0") {
				t.Errorf("kept: got %q, want still the copy of 1.0.0", got)
			}
		})
	}
}

// Format may wait for the server's lock on the data, which only a deferred call of main releases. The rollback then
// checks the data after those calls, and does not keep the clients waiting for an answer that cannot come.
func TestFormatWaitsForDeferredCalls(t *testing.T) {
	tests := []struct {
		name        string
		sameFormat  bool
		wantStatus  tracking.Status
		wantVersion string
	}{
		{name: "same format", sameFormat: true, wantStatus: tracking.Finished, wantVersion: "1.0.0"},
		{name: "another format", sameFormat: false, wantStatus: tracking.Failed, wantVersion: "1.1.0"},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			cluster, _ := clusterWithData(t, func(c *Config) {
				if c.Started.Identity.Version != "1.1.0" {
					return
				}
				files := *Private[*datafiles.Set](c.Started)
				if tt.sameFormat {
					must(t, os.WriteFile(files.Path, []byte("1.0.0"), 0o600))
				}

				open, closeData := context.WithCancel(t.Context())
				format := files.Format
				files.Format = func(path string) (string, error) {
					<-open.Done()
					return format(path)
				}
				c.Stop = nil
				c.Started.SetDeferredCalls(nil, func(context.Context) error {
					closeData()
					return nil
				})
			}, "m1")
			cluster.Install("1.1.0")

			_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{})
			must(t, err)
			run := cluster.Ends()

			wantEqual(t, "status", run.Status, tt.wantStatus)
			wantInstalled(t, cluster.Machines["m1"], tt.wantVersion)
			if !tt.sameFormat {
				wantContains(t, "final state", run.FinalState, "1.0.0 cannot read the data")
			}
		})
	}
}

// If the copies of the data cannot be prepared, the turn fails with the cause, and nothing is stopped.
func TestDataFailTheTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, _ := clusterWithData(t, nil, "m1")
		machine := cluster.Machines["m1"]
		stateFile := filepath.Join(filepath.Dir(machine.Path), ".kvd.data.json")
		cluster.Once(InState("m1", tracking.Claimed), func() { // a directory in its place makes it unwritable
			must(t, os.RemoveAll(stateFile))
			must(t, os.Mkdir(stateFile, 0o700))
		})

		run := cluster.Install("1.1.0")

		wantFailed(t, run, "PrepareFailed")
		wantContains(t, "final state", run.FinalState, "copies of the data: ")
		wantContains(t, "final state", run.FinalState, stateFile)
		wantInstalled(t, machine, "1.0.0")
	})
}

// A commit applies only once. It does not apply again when a restored backup brings it back into the record.
func TestRestoredCommitRemovesNoData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, kept := clusterWithData(t, func(c *Config) {
			c.ConfirmTimeout = 30 * time.Second
			UnreadyAs(c, "1.2.0", "the port is taken")
		}, "m1")

		// The backup has the commit of 1.1.0.
		cluster.Install("1.1.0")
		must(t, cluster.At("m1").Commit(cluster.Ctx, api.CommitOptions{}))
		cluster.Rest()
		backup := cluster.BackUp()

		// The next release fails, and its data are moved aside.
		ending, _ := cluster.Install("1.2.0").Ending()
		if ending.Reason != "PutBack" || ending.Data.Outcome != tracking.DataReplaced {
			t.Fatalf("the run ended with %+v, want a local rollback that has replaced the data", ending)
		}

		cluster.Restore(backup)

		wantEqual(t, "kept", kept(), "aside 1.2.0")
	})
}

// With manual wiring, the record and the archives may be stored in the data directory. They are not copied.
func TestOwnFilesAreNoData(t *testing.T) {
	machine := NewMachine(t)
	dir := t.TempDir()
	record, err := tracking.NewFile(filepath.Join(dir, "record.json"))
	must(t, err)
	defer record.Close()
	hosttest.WriteFile(t, dir, "archives/blob", "x")
	hosttest.WriteFile(t, dir, "table", "x")
	files := datafiles.New(datafiles.Config{Path: dir}, "")
	machine.Edit = func(c *Config) {
		*Private[*datafiles.Set](c.Started) = files
		c.Tracking = record
		c.StoreDir = filepath.Join(dir, "archives")
	}

	proc := machine.Boot()
	proc.Kill(ErrKilled)
	<-proc.Ended

	wantEqual(t, "files to copy", files.Needs().Files, 2) // the directory and the table
}
