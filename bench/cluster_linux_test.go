package bench

import (
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"
)

// BenchmarkCluster adds the rolling upgrades of a three-member cluster to the table. They are measured in
// examples/raftserver, whose demo provides the cluster and its clients.
func BenchmarkCluster(b *testing.B) {
	for b.Loop() {
		metric := runBenchmark(b, "./examples/raftserver", "BenchmarkRolls")
		took := func(unit string) time.Duration { return time.Duration(metric(unit) * float64(time.Millisecond)) }
		gap := figure{took("gap-ms"), int(metric("failed")), int(metric("writes"))}
		bare := figure{took: took("bare-gap-ms")}
		table = append(table,
			line{"Cluster of three: longest gap in writes, median", gap, "plain restarts", bare},
			line{"Cluster of three: longest gap in writes, median", gap,
				"as long a time without an upgrade", figure{took: took("idle-gap-ms")}},
			line{"Cluster of three: the same while it stages", figure{took: took("stage-gap-ms")}, "plain restarts", bare},
			line{"Cluster of three: whole roll, median", figure{took: took("roll-ms")},
				"plain restarts + MinHealthy", figure{took: took("bare-restarts-ms") + took("min-healthy-ms")}})
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkLeaderStop adds the SIGTERM of a raft leader to the table. It is measured in examples/internal/raftapp,
// whose members also transfer leadership on request.
func BenchmarkLeaderStop(b *testing.B) {
	for b.Loop() {
		metric := runBenchmark(b, "./examples/internal/raftapp", "BenchmarkLeaderStop")
		gap := func(unit string) figure {
			return figure{took: time.Duration(metric(unit) * float64(time.Millisecond))}
		}

		table = append(table, line{"Cluster of three: gap in writes at the leader's SIGTERM, median",
			gap("sigterm-gap-ms"), "manual leadership transfer", gap("transfer-gap-ms")})
		metric("sigterm/transfer")
	}
	b.ReportMetric(0, "ns/op")
}

// runBenchmark runs a benchmark of the library's module. metric returns its figure with the given unit, and reports
// that as a figure of b.
func runBenchmark(b *testing.B, pkg, name string) (metric func(unit string) float64) {
	cmd := exec.CommandContext(b.Context(), "go", "test", pkg,
		"-run=^$", "-bench=^"+name+"$", fmt.Sprintf("-benchtime=%dx", *upgrades))
	cmd.Dir = ".."
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.Fatalf("%s: %v\n%s", cmd, err, out)
	}

	return func(unit string) float64 {
		found := regexp.MustCompile(`(?m)^` + name + `.*\s(\S+) ` + unit + `\s`).FindSubmatch(out)
		if found == nil {
			b.Fatalf("%s reports no %s:\n%s", cmd, unit, out)
		}

		value, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(value, unit)
		return value
	}
}
