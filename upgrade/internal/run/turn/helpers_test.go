package turn_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// must ends the test if a step of its set-up has failed.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startUpgrade uploads the release of version to proc, and starts its run.
func startUpgrade(t *testing.T, proc *Proc, version string) {
	t.Helper()
	Stage(t, proc, version)
	_, err := proc.Start(t.Context(), StartOptions{})
	must(t, err)
}

// neverReady makes the Ready hook of the binary of c fail with "no licence".
func neverReady(c *Config) {
	c.Ready = func(context.Context) error { return errors.New("no licence") }
}

// previousOf returns the path of the previous binary of machine.
func previousOf(machine *Machine) string { return Program{Path: machine.Path}.PreviousPath() }

// elapse lets d pass, and waits until all members are idle.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// waitsFor returns the condition that a run is waiting for reason.
func waitsFor(reason string) func(runstate.Run) bool {
	return func(run runstate.Run) bool { return run.Waiting != nil && run.Waiting.Reason == reason }
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}

func wantContains(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want it to contain %q", what, got, want)
	}
}

// wantFinished ends the test unless run has finished.
func wantFinished(t *testing.T, run runstate.Run) {
	t.Helper()
	if run.Status != tracking.Finished {
		t.Fatalf("the run is %s, want finished: %s\n%v", run.Status, run.FinalState, run.Log)
	}
}

// wantFailed ends the test unless run has failed for reason.
func wantFailed(t *testing.T, run runstate.Run, reason string) {
	t.Helper()
	if run.Status != tracking.Failed || run.Reason != reason {
		t.Fatalf("the run is %s (%s), want failed (%s): %s", run.Status, run.Reason, reason, run.FinalState)
	}
}

// wantInstalled checks the version of the binary at the path of machine.
func wantInstalled(t *testing.T, machine *Machine, version string) {
	t.Helper()
	if got := machine.Installed(); got != version {
		t.Errorf("version %s is installed, want %s", got, version)
	}
}

// wantVersions checks the versions of all members, in the form "m1 1.0.0, m2 1.1.0".
func wantVersions(t *testing.T, cluster *Cluster, want string) {
	t.Helper()
	if got := cluster.Versions(); got != want {
		t.Errorf("versions: got %s, want %s\n%s", got, want, cluster.Machines["m1"].Transcript())
	}
}

// wantNoLeftovers checks that no file of an installation remains next to the binary of machine.
func wantNoLeftovers(t *testing.T, machine *Machine) {
	t.Helper()
	if left := machine.Leftovers(); len(left) > 0 {
		t.Errorf("files are left next to the binary: %v, want none", left)
	}
}
