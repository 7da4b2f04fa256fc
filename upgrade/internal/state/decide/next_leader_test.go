package decide

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

func TestNextLeaders(t *testing.T) {
	rolledBack := runstate.Run{Kind: tracking.KindRollback, Status: tracking.Finished, From: "2"}
	failedUpgrade := runstate.Run{Status: tracking.Failed, Reason: reasons.PutBack, Archive: runstate.Archive{Version: "2"}}
	failedUpgrade.FailedMember = "a"
	timedOutHere := failedUpgrade
	timedOutHere.Reason = reasons.MemberTimeout
	timedOut := timedOutHere
	timedOut.FailedMember = "c"
	cancelled := timedOut
	cancelled.Reason = reasons.Cancelled
	rollingBack := runstate.Run{
		ID: "R", Kind: tracking.KindRollback, Status: tracking.Working, From: "2", Turns: []tracking.Turn{{Member: "a"}},
	}

	for name, c := range map[string]struct {
		run            runstate.Run
		versions       string // of the leader a, and of b and c
		failed         string // has failed as the leader on some machine
		rolledBackHere string // why the leader has rolled back the binary of the run
		drain, other   string // the next leaders for a drain, and otherwise
	}{
		"the own version":              {versions: "1 2 1", drain: "c", other: "c"},
		"another as the last resort":   {versions: "1 2 2", drain: "b c", other: "b c"},
		"a release that was undone":    {run: rolledBack, versions: "1 2 2"},
		"one that an earlier run left": {run: runstate.Run{Rejected: []string{"2"}}, versions: "1 2 2"},
		"a failed upgrade":             {run: failedUpgrade, versions: "1 2 2"},
		"a run that has timed out":     {run: timedOut, versions: "1 2 2"},
		"a fault of the leader's own":  {run: timedOutHere, versions: "1 2 2", drain: "b c", other: "b c"},
		"and then its local rollback":  {run: timedOutHere, rolledBackHere: "never ready", versions: "1 2 2"},
		"a cancelled upgrade":          {run: cancelled, versions: "1 2 2", drain: "b c", other: "b c"},
		"a failed leader":              {failed: "2", versions: "1 2 2"},
		"away from an undone release":  {run: rolledBack, versions: "2 2 1", drain: "c", other: "c"},
		"all run the failed leader":    {failed: "2", versions: "2 2 2", drain: "b c"},
		"a run prefers its target":     {run: rollingBack, versions: "2 2 1", drain: "c", other: "c"},
		"a run takes what is left":     {run: rollingBack, versions: "2 2 2", drain: "b c", other: "b c"},
	} {
		v := View{Self: "a", Run: c.run, Reports: map[string]runstate.Report{}}
		for i, version := range strings.Fields(c.versions) {
			id := string(rune('a' + i))
			v.Members = append(v.Members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: true})

			report := runstate.Report{Version: version}
			if version == "1" && c.run.Status == tracking.Working {
				report.Last = &runstate.LastWord{Run: "R"}
			}
			v.Reports[id] = report
		}
		v.Local.Version = v.Reports["a"].Version
		v.Local.RollbackReason = c.rolledBackHere
		v.Local.Replies = v.Reports
		v.Local.FailedLeaders = strings.Fields(c.failed)

		if got := strings.Join(v.NextLeaders(), " "); got != c.other {
			t.Errorf("%s: got %q, want %q", name, got, c.other)
		}

		v.Run.Restart = &tracking.Restart{Status: tracking.Working, Drain: true, Turn: &tracking.Turn{Member: "a"}}
		if got := strings.Join(v.NextLeaders(), " "); got != c.drain {
			t.Errorf("%s, in a drain: got %q, want %q", name, got, c.drain)
		}
	}
}
