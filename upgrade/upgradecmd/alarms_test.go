package upgradecmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/metricstest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/metrics"
)

const failsRequests faultKind = "internal server error"

// withClients sends each process four requests a second.
func withClients(d *drill, id string, c *upgrade.Config) {
	meter, version := traffic.New(), c.Started.Identity.Version
	c.Restart.Traffic, c.MemberTimeout = meter, time.Hour
	go func() {
		for wait.For(d.Context(), time.Second/4) == nil {
			meter.Request("get")(d.faultOf(failsRequests, id, version))
		}
	}()
}

// An alarmSource raises an alarm on m2 after the upgrade to 1.1.0.
type alarmSource struct {
	source, notice string
	config         func(*drill, string, *upgrade.Config)
	flags          []string // of the upgrade
	raise          func(*drill)
}

func alarmSources() map[string]alarmSource {
	return map[string]alarmSource{
		"failing requests": {source: situation.AlarmCanary, notice: "canary.alarm", config: withClients,
			raise: func(d *drill) { d.inject(failsRequests, "m2", "1.1.0") }},
		"crashes": {source: situation.AlarmCanary, notice: "canary.alarm",
			raise: func(d *drill) { d.restart("m2"); d.restart("m2") }},
		"bake time": {source: situation.AlarmBake, notice: "bake.alarm", flags: []string{"--bake-time=1h"},
			raise: func(d *drill) {
				d.inject(failsRead, "", "1.1.0") // prevents the rollback
				d.sleep(time.Minute)
				for range 3 {
					d.restart("m2")
				}
			}},
		"damage": {source: situation.AlarmDamage, notice: "replica.damaged",
			raise: func(d *drill) {
				mark := binfile.DamagePath(binfile.Program{Path: d.machine("m2").Path})
				d.must(os.WriteFile(mark, []byte(`{"text":"1.1.0 has rejected entries","lasting":true}`), 0o600))
				d.restart("m2")
			}},
	}
}

// alarmed returns a drill that has installed file, a release of 1.1.0, which has then raised the alarm of s.
func alarmed(t *testing.T, s alarmSource) (d *drill, file string) {
	d = newDrill(t, adviceScene{config: func(d *drill, id string, c *upgrade.Config) {
		if d.site.Follow(c); s.config != nil {
			s.config(d, id, c)
		}
	}})
	d.sleep(time.Minute)
	file = d.release("1.1.0")
	d.exits(CodeOK, "", append([]string{file}, s.flags...)...)
	d.sleep(30 * time.Second)
	d.wantAlarm(alarmSource{})
	s.raise(d)
	d.sleep(2 * time.Minute)
	d.wantAlarm(s)
	return d, file
}

// wantAlarm fails the test unless every output reports the alarm of s, or none if s is zero.
func (d *drill) wantAlarm(s alarmSource) {
	d.Helper()
	doc, want, code := d.document(), s.source != "", CodeOK
	if want {
		code = CodeAlarm
	}
	var status []string
	for _, a := range doc.Alarms {
		status = append(status, a.Source+" "+a.Version)
	}
	slices.Sort(status)
	metric := metricstest.Labels(d, metrics.New(metrics.Config{Source: d.process("m2")}), "leaderlast_alarm_info")
	listed := want && slices.Contains(status, s.source+" 1.1.0") || !want && len(status) == 0
	if !listed || !slices.Equal(status, metric) || doc.Situation.Severity == situation.Critical != want {
		d.Fatalf("status has %q and metrics have %q, want %q\n%s", status, metric, s.source, d.try("status").text())
	}
	d.exits(code, "status --exit-code")
	if r := d.try("check -o json"); strings.Contains(r.out.String(), fmt.Sprintf("%q", api.CheckAlarm)) != want {
		d.Fatalf("want the alarm %q:\n%s", s.source, r.text())
	}
}

func TestEveryAlarmReachesEveryOutput(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, s := range alarmSources() {
		enginetest.InBubble(t, name, func(t *testing.T) {
			d, file := alarmed(t, s)
			run := d.document().Run.ID
			d.exits(CodeAlarm, "", file)
			d.exits(CodeOK, "stage", file)
			if d.wantAlarm(s); d.document().Run.ID != run {
				t.Error("the repeated deploy has started a run")
			}
			d.exits(CodeOK, "stage", d.release("1.2.0"))
			d.wantAlarm(s)
			d.exits(CodeOK, "unstage")
			d.sleep(time.Minute)
			d.wantAlarm(s)

			ids := map[string]bool{}
			d.locked(func() {
				for _, n := range d.notices {
					if n.Type == s.notice {
						ids[n.ID] = true
					}
				}
			})
			if len(ids) != 1 {
				t.Errorf("%d different notices of type %s, want 1: %+v", len(ids), s.notice, d.notices)
			}

			// An automatic update replaces the release, even in its bake time. That repairs no replica.
			d.site.Publish("1.2.0")
			d.exits(CodeOK, "auto install --min-age 0s")
			d.exits(CodeOK, "available")
			d.sleep(25 * time.Minute)
			doc := d.document()
			left := slices.ContainsFunc(doc.Alarms, func(a api.Alarm) bool { return a.Source == s.source })
			if d.machine("m2").Installed() != "1.2.0" || left != (s.source == situation.AlarmDamage) {
				t.Errorf("after the automatic update:\n%s", d.try("status").text())
			}
		})
	}
}

func TestOperatorEndsAnAlarm(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, s := range alarmSources() {
		for _, commands := range []string{"resume", "commit", "stage, unstage, resume", "stage, unstage, commit"} {
			enginetest.InBubble(t, name+"/"+commands, func(t *testing.T) {
				d, _ := alarmed(t, s)
				for command := range strings.SplitSeq(commands, ", ") {
					if command == "stage" {
						command += " " + d.release("1.2.0")
					}
					if r := d.try(command); r.code != CodeOK && s.source != situation.AlarmDamage {
						t.Fatal(r.text())
					}
				}
				want := alarmSource{}
				if s.source == situation.AlarmDamage {
					want = s
				}
				for range 2 { // it does not return either
					d.sleep(90 * time.Second)
					d.wantAlarm(want)
				}
			})
		}
	}
}

func TestCrashAfterResume(t *testing.T) {
	enginetest.InBubble(t, "raises the alarm again", func(t *testing.T) {
		s := alarmSources()["crashes"]
		d, _ := alarmed(t, s)
		d.inject(failsRead, "", "1.1.0") // prevents the rollback
		d.exits(CodeOK, "resume")
		d.sleep(time.Minute)
		d.wantAlarm(alarmSource{})
		d.restart("m2")
		d.wantAlarm(s)
	})
}

func TestDeployOfAFailingRelease(t *testing.T) {
	// failsAt returns a server whose only requests come at these seconds after the start of 1.1.0, and fail.
	failsAt := func(t *testing.T, seconds ...time.Duration) *drill {
		return newDrill(t, adviceScene{on: standalone, config: func(_ *drill, _ string, c *upgrade.Config) {
			meter := traffic.New()
			c.Restart.Traffic = meter
			for _, s := range seconds {
				if c.Started.Identity.Version == "1.1.0" {
					time.AfterFunc(s*time.Second, func() { meter.Request("get")(errors.New("broken")) })
				}
			}
		}})
	}
	enginetest.InBubble(t, "in its trial", func(t *testing.T) {
		d := failsAt(t, 2)
		if r := d.exits(CodeAlarm, "", d.release("1.1.0")); !strings.Contains(r.text(), "has failed every request") {
			t.Error(r.text())
		}
		d.sleep(time.Minute)
		d.exits(CodeAlarm, "status --exit-code")
	})
	enginetest.InBubble(t, "later, one failure is not enough", func(t *testing.T) {
		d := failsAt(t, 30, 90, 100)
		d.exits(CodeOK, "", d.release("1.1.0"))
		d.sleep(time.Minute)
		d.exits(CodeOK, "status --exit-code")
		d.sleep(time.Minute)
		d.exits(CodeAlarm, "status --exit-code")
	})
}

func TestRepeatedDeploy(t *testing.T) {
	tiertest.Slow(t)
	for name, on := range map[string]topology{"standalone": standalone, "cluster": clusterOfThree, "fleet": fleetOfThree} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			d := newDrill(t, adviceScene{on: on})
			file := d.release("1.1.0")
			d.exits(CodeOK, "stage", file)
			d.exits(CodeOK, "start")
			run := d.document().Run.ID
			d.exits(CodeOK, "", file) // follows the run
			d.settle()
			d.exits(CodeOK, "", file)
			doc := d.document()
			if doc.Run.ID != run || strings.Contains(adviceOf(doc.Situation.Next), "commit") {
				t.Errorf("want the same run, and no advice to commit:\n%s", d.try("status").text())
			}
			if d.sleep(11 * time.Minute); !strings.Contains(adviceOf(d.document().Situation.Next), "commit") {
				t.Errorf("no advice to commit after the observation:\n%s", d.try("status").text())
			}
		})
	}
}
