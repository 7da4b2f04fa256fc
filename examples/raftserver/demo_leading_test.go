package main

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
)

// Each promise of --break LEADING is a problem if it was not kept.
func TestJudgeLeading(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(d *demo)
		want  string // the promise; "" if all are kept
	}{
		"all kept":            {func(*demo) {}, ""},
		"another reason":      {func(d *demo) { d.watch.failed.Analysis.Leader = false }, "the run fails"},
		"it still leads":      {func(d *demo) { d.sum.Handoffs = d.sum.Handoffs[:1] }, "the new leader gives up"},
		"old leader replaced": {func(d *demo) { d.sum.member("m1").NewBoot = true }, "the old leader"},
		"the rollback failed": {func(d *demo) { d.sum.Status = "failed" }, "the rollback"},
		"one is new":          {func(d *demo) { d.sum.member("m3").VersionAfter = demoNew }, "the rollback"},
		"a new file":          {func(d *demo) { d.sum.member("m3").DigestAfter = d.target }, "the rollback"},
		"a long gap":          {func(d *demo) { d.sum.Gap = ms(26 * time.Second) }, "clients write again"},
		"a write failed":      {func(d *demo) { d.sum.Writes.Failed = 1 }, "clients write again"},
		"no fault was seen":   {func(d *demo) { d.sum.Writes.Errors = 0 }, "clients write again"},
		"a write is lost":     {func(d *demo) { d.sum.Lost = 1 }, "no acknowledged write is lost"},
	} {
		d := good()
		for i := range d.sum.Members {
			m := &d.sum.Members[i]
			m.VersionAfter, m.DigestAfter, m.NewBoot = demoOld, m.DigestBefore, m.ID != "m1"
		}
		d.watch.failed = tracking.Ending{Result: tracking.EndFailed, Reason: reasons.LeaderFailed, FailedMember: "m2",
			Analysis: &tracking.Analysis{Leader: true, Verdict: tracking.VerdictFailed}}
		d.sum.Handoffs, d.sum.Writes.Errors = append(d.sum.Handoffs, leadership{Member: "m1"}), 5
		c.fault(d)
		d.judgeLeading()
		problems := strings.Join(d.sum.Problems, "\n")
		if c.want == "" && problems != "" || !strings.HasPrefix(problems, c.want) {
			t.Errorf("%s: problems %q, want %q", name, problems, c.want)
		}
	}
}
