package upgrade_test

import (
	"expvar"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// For a monitoring system other than Prometheus, read a snapshot on each request. This example uses expvar, which
// serves it at /debug/vars. An OpenTelemetry callback works the same way.
func ExampleOrchestrator_Snapshot() {
	publish := func(o interface{ Snapshot() upgrade.Snapshot }) expvar.Var {
		return expvar.Func(func() any {
			s := o.Snapshot()
			vars := map[string]any{
				"version": s.Version, "run": s.Run.Status, "failed": s.Run.Status == tracking.Failed, "rejected": s.Rejected,
			}
			if !s.PutBack.IsZero() {
				vars["put_back_at"] = s.PutBack
			}
			return vars
		})
	}

	// In a server: expvar.Publish("upgrade", publish(orchestrator))
	fmt.Println(publish(onTrial{}))
	// Output: {"failed":false,"put_back_at":"2026-12-20T12:30:00Z","rejected":0,"run":"working","version":"1.1.0"}
}

// onTrial stands in for an Orchestrator whose binary is not accepted yet.
type onTrial struct{}

func (onTrial) Snapshot() upgrade.Snapshot {
	return upgrade.Snapshot{
		Version: "1.1.0", Run: upgrade.SnapshotRun{Status: tracking.Working},
		PutBack: time.Date(2026, 12, 20, 12, 30, 0, 0, time.UTC),
	}
}
