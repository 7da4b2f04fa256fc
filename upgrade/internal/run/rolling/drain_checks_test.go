package rolling_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestDrainBesideOlderLibrary(t *testing.T) {
	InBubble(t, "a drain and a restart are refused", func(t *testing.T) {
		f, _ := three(t, func(c *Config) { c.PeerClient.Transport = OlderLibraryWire{RoundTripper: c.PeerClient.Transport} })

		const advice = "install a release built with 0.7.0 first"
		wantRefusal(t, f.At("m1").Drain(f.Ctx, api.DrainOptions{}), reasons.EarlierVersion, advice)
		_, err := f.At("m1").Restart(f.Ctx, api.RestartOptions{})
		wantRefusal(t, err, reasons.EarlierVersion, advice)
	})
}

func TestDrainChecksTheFile(t *testing.T) {
	withPackages(t, "a package that crashes", nil, func(t *testing.T, f packages) {
		f.Machines["m2"].ReplaceFile("kvd", strings.Replace(Script("1.1.0"), "exit 0", "exit 2", 1))

		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.PrerequisiteFailed, "exit status 2")
		f.Must(askToDrain(f.At("m2"), api.DrainOptions{Skip: []string{api.CheckNextStart}}, time.Minute))
	})

	withPackages(t, "a package that works", nil, func(t *testing.T, f packages) {
		f.install("1.1.0")

		mustDrain(t, f.At("m2"))
		reboot(f.Cluster, "m2", 20*time.Second)
		ends(t, f.run, "", "back in service")
	})

	InBubble(t, "a file that was deleted", func(t *testing.T) {
		f, _ := three(t, nil)
		f.Must(os.Remove(f.Machines["m2"].Path))

		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.PrerequisiteFailed, "is missing")
	})
}

func TestDrainInABakeTime(t *testing.T) {
	// drainedInBakeTime returns a standalone server whose absence is reserved during the bake time of 1.1.0.
	drainedInBakeTime := func(t *testing.T) *Cluster {
		f := NewClusterWith(t, func(c *Config) { c.BakeTime = 20 * time.Minute }, "m1")
		f.MustUpgrade("1.1.0")
		time.Sleep(time.Minute)
		f.Must(askToDrain(f.At("m1"), api.DrainOptions{AllowOutage: true}, time.Minute))
		return f
	}

	// versionAfterCrashes crashes the server often enough for a rollback, and returns what it then runs.
	versionAfterCrashes := func(f *Cluster) string {
		for range 4 {
			time.Sleep(5 * time.Second)
			f.At("m1").Dies()
		}
		time.Sleep(time.Minute)
		return f.Machines["m1"].Installed()
	}

	InBubble(t, "failed starts after the reboot do not count against the release", func(t *testing.T) {
		f := drainedInBakeTime(t)
		reboot(f, "m1", time.Second)

		if got := versionAfterCrashes(f); got != "1.1.0" {
			t.Errorf("rolled back to %s", got)
		}
	})

	InBubble(t, "after a cancellation they count again", func(t *testing.T) {
		f := drainedInBakeTime(t)
		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))

		if got := versionAfterCrashes(f); got != "1.0.0" {
			t.Errorf("still runs %s", got)
		}
	})
}

// An unreadableFile is an error by which the check of a restart method says that no binary could start.
type unreadableFile struct{ error }

func (unreadableFile) Unstartable() {}

func TestDrainChecksStartupFiles(t *testing.T) {
	failingOnM2 := func(err error) func(*Config) {
		return func(c *Config) {
			if c.Cluster.Self() == "m2" {
				c.Restart.Check = func(context.Context, string) error { return err }
			}
		}
	}
	badKey := failingOnM2(unreadableFile{errors.New("the key does not match")})

	InBubble(t, "a file that would stop the next start refuses the drain", func(t *testing.T) {
		f, run := three(t, badKey)

		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.PrerequisiteFailed,
			"does not match", "--skip-check next-start")
		wantRefusal(t, askToDrain(f.At("m1"), api.DrainOptions{Member: "m2"}, time.Minute), reasons.RestartFailed,
			"does not match")
		wantHolder(t, run, "")
	})

	for _, id := range []string{api.CheckNextStart, "restart-method"} {
		InBubble(t, "skipping "+id+" lets the machine reboot", func(t *testing.T) {
			f, _ := three(t, badKey)
			f.Must(askToDrain(f.At("m2"), api.DrainOptions{Skip: []string{id}}, time.Minute))
		})
	}

	InBubble(t, "a reboot does not need the restart method", func(t *testing.T) {
		f, _ := three(t, failingOnM2(errors.New("no supervisor")))
		mustDrain(t, f.At("m2"))
	})
}
