package rolling_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// wantCheck previews the restart at m1, and compares its failures with want: "MEMBER REASON" for each.
func (f packages) wantCheck(opt api.CheckOptions, want ...string) api.CheckReport {
	f.T.Helper()
	opt.Installed = true
	report, err := f.At("m1").Check(f.Ctx, opt)
	f.Must(err)

	var got []string
	for _, check := range report.Checks {
		if check.Result != api.Fail {
			continue
		}
		got = append(got, strings.TrimSpace(check.Member+" "+check.Reason))
		if check.Fix.Text == "" {
			f.T.Errorf("%+v has no fix", check)
		}
	}
	if !slices.Equal(got, want) || report.Ready != (len(want) == 0) || !report.Installed {
		f.T.Fatalf("want the failures %q, got %+v", want, report)
	}
	return report
}

var probing = api.CheckOptions{Probe: true}

func TestPreviewOfGoodPackage(t *testing.T) {
	withPackages(t, "passes before and after", nil, func(t *testing.T, f packages) {
		for _, member := range f.wantCheck(probing).Members {
			if member.Version != "1.0.0" {
				t.Errorf("want version 1.0.0: %+v", member)
			}
		}
		f.install("1.1.0")
		f.wantCheck(probing)
		if f.run().Restart != nil {
			t.Error("the check has begun a restart")
		}
		if report, err := f.At("m1").Check(f.Ctx, probing); err != nil || report.Ready || report.Installed {
			t.Errorf("the check of an upgrade must still fail: %+v, %v", report, err)
		}

		f.Must(f.request(api.RestartOptions{}))
		f.wantCheck(probing, reasons.RestartInProgress)
		ends(t, f.run, "", "restarted 3 of 3")
		f.wantCheck(probing)
	})
}

// The preview names the reason for which the restart is then refused.
func TestPreviewOfBadPackage(t *testing.T) {
	good := Script("1.1.0")
	tests := map[string]struct{ file, reason string }{
		"crashes":          {file: strings.Replace(good, "exit 0", "exit 2", 1), reason: reasons.PrerequisiteFailed},
		"an older library": {file: strings.Replace(good, features.Label, "", 1), reason: reasons.EarlierVersion},
		"older":            {file: Script("0.9.0"), reason: reasons.Downgrade},
	}
	for name, tc := range tests {
		withPackages(t, name, nil, func(t *testing.T, f packages) {
			f.install("1.1.0")
			f.Machines["m2"].ReplaceFile("kvd", tc.file)
			f.wantCheck(probing, "m2 "+tc.reason)

			unprobed := f.wantCheck(api.CheckOptions{})
			unchecked := func(c api.Check) bool { return c.Member == "m2" && c.Result == api.NotRun }
			if !slices.ContainsFunc(unprobed.Checks, unchecked) {
				t.Errorf("without a probe, m2 must be unchecked: %+v", unprobed.Checks)
			}
			f.refused(api.RestartOptions{}, tc.reason, "")
		})
	}
}

func TestPreviewOfMembers(t *testing.T) {
	withPackages(t, "one is not packaged", nil, func(t *testing.T, f packages) {
		f.reboot("0", "m2")
		f.wantCheck(probing, "m2 "+reasons.NotPackaged)
	})
	withPackages(t, "a file is missing", nil, func(t *testing.T, f packages) {
		f.Must(os.Remove(f.Machines["m3"].Path))
		f.wantCheck(probing, "m3 "+reasons.WrongDigest)
	})
	withPackages(t, "a fleet", nil, func(t *testing.T, _ packages) {
		report, err := NewServers(t, nil, "a", "b").At("a").Check(t.Context(), api.CheckOptions{Installed: true})
		if err != nil || report.Ready {
			t.Errorf("want a failed check, got %+v, %v", report, err)
		}
	})

	var broken atomic.Bool
	onM2 := func(c *Config) func(context.Context) error {
		return func(context.Context) error {
			if broken.Load() && c.Cluster.Self() == "m2" {
				return errors.New("broken")
			}
			return nil
		}
	}
	withPackages(t, "a bad setting", func(c *Config) { c.Startable = onM2(c) }, func(t *testing.T, f packages) {
		broken.Store(true)
		defer broken.Store(false)
		f.wantCheck(probing) // m2 would be skipped
		f.install("1.1.0")
		f.wantCheck(probing, "m2 "+reasons.PrerequisiteFailed)
		f.wantCheck(api.CheckOptions{Probe: true, Skip: []string{"next-start"}})
	})
	withPackages(t, "one is not ready", func(c *Config) { c.Ready = onM2(c) }, func(t *testing.T, f packages) {
		broken.Store(true)
		defer broken.Store(false)
		time.Sleep(time.Minute)
		f.wantCheck(probing, "m2 "+reasons.ServerNotReady)
		f.install("1.1.0") // the new package may fix it
		f.wantCheck(probing)
	})
}

func TestPreviewKeepsAnObjection(t *testing.T) {
	var compatible atomic.Bool
	readable := func(c *Config) {
		c.Readable = func(context.Context, string) error {
			if compatible.Load() {
				return nil
			}
			return errors.New("the schema is 2")
		}
	}
	withPackages(t, "that has ended", readable, func(t *testing.T, f packages) {
		f.install("1.1.0")
		f.restart(api.RestartOptions{}, "", "restarted 3 of 3")
		f.install("1.0.0", "m1")
		f.wantCheck(probing, "m1 "+reasons.DataNotReadable)

		compatible.Store(true)
		f.wantCheck(probing, "m1 "+reasons.Downgrade)
		if f.At("m1").Guard.Barrier().Check("1.0.0", "") == nil {
			t.Error("the check has removed the barrier")
		}
	})
}
