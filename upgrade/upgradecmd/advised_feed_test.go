package upgradecmd

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// withdraw has the maintainer withdraw a release, and the servers read the feed.
func (d *drill) withdraw(version string) {
	d.site.Edit(version, func(r *feed.Release) { r.Withdrawn = "CVE-2026-1" })
	d.exits(CodeOK, "available")
}

// installLatest publishes a release, and installs it from the feed.
func (d *drill) installLatest(version string) {
	d.site.Publish(version)
	d.exits(CodeOK, "latest")
}

func feedScenes() []adviceScene {
	automatic := func(d *drill) {
		d.exits(CodeOK, "auto install --min-age 0s")
		d.exits(CodeOK, "available")
	}
	scenes := []adviceScene{
		{name: "withdrawn release runs", on: standalone, code: CodeAlarm, advice: "available; rollback",
			enter: func(d *drill) {
				d.installLatest("1.1.0")
				d.withdraw("1.1.0")
			}, verify: func(d *drill) {
				if got := d.document().Situation; got.Severity != situation.Critical {
					d.Errorf("%+v", got)
				}
			}},
		{name: "withdrawn release has a fix", code: CodeAlarm, advice: "latest; rollback",
			enter: func(d *drill) {
				d.installLatest("1.1.0")
				d.site.Publish("1.2.0")
				d.withdraw("1.1.0")
			}},
		{name: "withdrawn release is staged", on: standalone, code: CodeStaged, advice: "FILE; unstage",
			enter: func(d *drill) {
				d.site.Publish("1.1.0")
				stageRelease(d)
				d.withdraw("1.1.0")
			}},
		{name: "withdrawn release is paused", code: CodePaused, advice: "rollback --now; cancel",
			enter: func(d *drill) {
				d.site.Publish("1.1.0")
				d.begin("1.1.0")
				d.exits(CodeOK, "pause")
				d.sleep(20 * time.Second)
				d.withdraw("1.1.0")
			}},
		{name: "withdrawn rollback target", on: standalone, advice: "commit",
			enter: func(d *drill) {
				d.installLatest("1.1.0")
				d.installLatest("1.2.0")
				d.withdraw("1.1.0")
			}, verify: func(d *drill) {
				if r := d.exits(CodeUsage, "rollback --yes=false"); !strings.Contains(r.text(), "CVE-2026-1") {
					d.Errorf("no warning before the confirmation:\n%s", r.text())
				}
				d.exits(CodeOK, "rollback")
				d.finishesOn("1.1.0")
			}},
		{reason: reasons.AlreadyStaged, on: standalone, refused: "latest", code: CodeStaged, advice: "unstage",
			enter: func(d *drill) {
				d.site.Publish("1.2.0")
				stageRelease(d)
			}},
		{reason: reasons.RequiredFirst, on: standalone, advice: "manual",
			enter: func(d *drill) {
				d.site.Publish("1.1.0", "1.2.0")
				d.site.Edit("1.1.0", func(r *feed.Release) { r.Required = true })
				d.inject(failsReady, "", "1.1.0")
				automatic(d)
				d.reach(reasons.PutBack)
				d.settle()
				d.clearFaults()
				d.exits(CodeOK, "unstage")
				d.onFix(func() { d.withdraw("1.1.0") })
			}, verify: func(d *drill) { d.notified("auto.stopped", reasons.RequiredFirst) }},
		{reason: reasons.AwaitsCommit, on: standalone, advice: "commit; rollback",
			enter: func(d *drill) {
				d.installLatest("1.1.0")
				d.site.Edit("1.1.0", func(r *feed.Release) { r.Required, r.Commit = true, true })
				d.site.Publish("1.2.0")
				d.exits(CodeOK, "available")
			}},
		{reason: reasons.MixedVersions, advice: "FILE; rollback",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.exits(CodeOK, "cancel")
				d.site.Publish("1.1.0", "1.2.0")
				d.exits(CodeOK, "auto install --min-age 24h")
				d.exits(CodeOK, "available")
			}},
		{reason: reasons.BelowFloor, on: standalone, advice: "manual",
			enter: func(d *drill) {
				d.site.Publish("1.2.0")
				d.site.Edit("1.2.0", func(r *feed.Release) {
					d.must(d.process("m1").EditJournal(func(j *journal.Journal) { j.Floor = r.Counter + 1 }))
				})
				automatic(d)
				d.onFix(func() { d.site.Publish("1.3.0"); d.exits(CodeOK, "available") })
			}},
		{reason: reasons.NoPlatform, on: standalone, advice: "manual",
			enter: func(d *drill) {
				d.site.Publish("1.1.0")
				d.site.Edit("1.1.0", func(r *feed.Release) { r.Archives[0].Platforms = []string{"plan9/arm"} })
				automatic(d)
				d.onFix(func() { d.site.Publish("1.2.0"); d.exits(CodeOK, "available") })
			}},
	}
	for i := range scenes {
		scenes[i].config = func(d *drill, _ string, c *upgrade.Config) { d.site.Follow(c) }
	}
	return scenes
}
