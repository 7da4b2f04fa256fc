package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func leaderScenes() []adviceScene {
	return []adviceScene{
		{reason: reasons.LeaderOnTrial, code: CodeWaiting, advice: "status --watch; rollback --now",
			enter: beginUpgrade},
		{reason: reasons.NoProgress, code: CodeWaiting, advice: "manual; status --watch; rollback --now; cancel",
			config: withFaultySync, enter: func(d *drill) {
				d.begin("1.1.0")
				d.until("m2 is done", func(s api.Status) bool { return s.Progress.Done > 0 })
				d.inject(failsSync, "m2", "")
			}},
		// An automatic rollback would replace the failed run at once.
		{reason: reasons.LeaderFailed, name: "without a rollback", code: CodeFailed,
			advice: "manual; rollback --forget m3; FILE; unstage",
			enter: func(d *drill) {
				d.begin("1.1.0")
				d.reach(reasons.LeaderOnTrial)
				d.restart(d.cluster.Leader())
				d.reach(reasons.LeaderOnTrial)
				d.inject(migrates, "", "1.1.0")
				d.restart(d.cluster.Leader())
				d.settle()
			}},
	}
}
