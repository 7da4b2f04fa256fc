// Package metrics exports the state of upgrades to Prometheus:
//
//	registry.MustRegister(metrics.New(metrics.Config{Source: orchestrator}))
//
// docs/reference/monitoring.md lists all metrics, and docs/leaderlast.rules.yml has alerts for them. All members export
// the same values about the current upgrade or rollback, and each exports its own per-server values. All metrics are
// gauges that are computed at each scrape, because a counter would reset whenever the binary is replaced.
//
// For OpenTelemetry or another system, read [upgrade.Orchestrator.Snapshot], as its example shows. No other package of
// the library imports the Prometheus client.
package metrics

import (
	"cmp"
	"crypto/x509"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// A Config configures the collector that [New] returns.
type Config struct {
	// Source supplies the upgrade state at each scrape. It is required.
	Source Source

	// Certificates, if set, returns the current certificates that this member needs to rejoin after a restart. Their
	// earliest expiry is exported. Without this, an expiry may go unnoticed until the restart, because certificates are
	// checked only on new connections.
	Certificates func() []*x509.Certificate
}

// A Source supplies the upgrade state to export. [*upgrade.Orchestrator], *httpserver.Server and *daemon.Server
// implement it.
type Source interface {
	// Snapshot returns the member's current view of the upgrade state. It is called at each scrape.
	Snapshot() upgrade.Snapshot
}

// New returns a stateless Prometheus collector that exports the upgrade state of c.Source. Register one for each server
// in a process.
func New(c Config) prometheus.Collector {
	m := &collector{Config: c}
	for _, d := range []struct {
		to         **prometheus.Desc
		name, help string
		labels     []string
	}{
		{&m.binary, "program_info", "Product and version of the binary that this member runs.",
			[]string{"product", "version"}},
		{&m.serving, "serving", "1 if this fleet member serves clients; otherwise 0, with the reason.", []string{"reason"}},
		{&m.needed, "min_available_members", "Minimum number of fleet members that must serve clients.", nil},
		{&m.status, "run_status", "1 for the current status of the upgrade or rollback; otherwise 0.", []string{"status"}},
		{&m.run, "run_info", "The current or last run (upgrade or rollback).", []string{"kind", "from", "to", "reason"}},
		{&m.started, "run_start_timestamp_seconds", "When the current or last run started.", nil},
		{&m.ended, "run_end_timestamp_seconds", "When the last run ended.", nil},
		{&m.waiting, "run_waiting_timestamp_seconds", "When the run's current wait began.", []string{"reason"}},
		{&m.wave, "run_wave", "Number of the run's most recent wave.", nil},
		{&m.failures, "run_failed_members", "Number of failed members that the run has tolerated.", nil},
		{&m.turn, "turn_state_timestamp_seconds", "When an upgrading member entered this state.",
			[]string{"member", "state"}},
		{&m.deadline, "turn_deadline_timestamp_seconds", "When the member's upgrade times out.", []string{"member"}},
		{&m.rollback, "turn_put_back_timestamp_seconds", "When a restarted member rolls back unless it becomes healthy.",
			[]string{"member"}},
		{&m.trial, "trial_deadline_timestamp_seconds", "When this member rolls back unless its new binary is healthy.", nil},
		{&m.rejected, "rejected_programs", "Number of binaries recorded as rolled back on this machine.", nil},
		{&m.took, "last_turn_duration_seconds", "Duration of this member's last upgrade or rollback.", nil},
		{&m.outage, "last_outage_duration_seconds", "Downtime of this member during its last upgrade or rollback.", nil},
		{&m.previous, "previous_program_info", "The binary that this member keeps for a rollback.", []string{"version"}},
		{&m.drift, "version_drift_info", "Present if this member runs an unexpected version.",
			[]string{"version", "expected"}},
		{&m.failing, "record_unreachable_timestamp_seconds", "When this member lost access to the upgrade state.", nil},
		{&m.feed, "feed_info", "The update policy's mode, and why no release is being installed.",
			[]string{"mode", "reason"}},
		{&m.available, "feed_available_info", "The newer release that the feed offers.", []string{"version"}},
		{&m.problem, "feed_problem_timestamp_seconds", "When the release feed became unusable.", []string{"reason"}},
		{&m.feedExpiry, "feed_expiry_timestamp_seconds", "When the release feed expires.", nil},
		{&m.withdrawn, "feed_withdrawn", "1 if a withdrawn release is running; otherwise 0.", nil},
		{&m.bake, "bake_end_timestamp_seconds", "When this member's bake time ends.", []string{"version"}},
		{&m.alarm, "bake_alarm", "1 if the version failed during its bake time on this member.", []string{"version"}},
		{&m.verdict, "canary_verdict_info", "The verdict of canary analysis on this member's last upgrade.",
			[]string{"version", "verdict"}},
		{&m.period, "canary_period_seconds", "Length of the period before or after the restart.", []string{"period"}},
		{&m.requests, "canary_requests", "Number of requests in the period.", []string{"period"}},
		{&m.errorRatio, "canary_error_ratio", "Share of the period's requests that failed.", []string{"period"}},
		{&m.rejectedRatio, "canary_rejected_ratio", "Share of the period's requests that were rejected.",
			[]string{"period"}},
		{&m.latency, "canary_latency_seconds", "Geometric mean latency of the period's successful requests.",
			[]string{"period"}},
		{&m.canaryAlarm, "canary_alarm", "1 if canary analysis has raised an alarm for the version; otherwise 0.",
			[]string{"version"}},
		{&m.alarms, "alarm_info", "An alarm that is raised, and not overruled.", []string{"source", "version"}},
		{&m.expiry, "certificate_expiry_timestamp_seconds", "Earliest expiry of this member's certificates.", nil},
	} {
		*d.to = prometheus.NewDesc("leaderlast_"+d.name, d.help, d.labels, nil)
		m.all = append(m.all, *d.to)
	}
	return m
}

type collector struct {
	Config
	all []*prometheus.Desc

	binary, status, run, started, ended, waiting, turn, deadline    *prometheus.Desc
	trial, rejected, took, outage, previous, drift, failing, expiry *prometheus.Desc
	feed, available, problem, feedExpiry, withdrawn, bake, alarm    *prometheus.Desc
	wave, failures, rollback, serving, needed                       *prometheus.Desc
	verdict, period, requests, errorRatio, rejectedRatio, latency   *prometheus.Desc
	canaryAlarm, alarms                                             *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (m *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range m.all {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *collector) Collect(to chan<- prometheus.Metric) {
	s := m.Source.Snapshot()
	r := s.Run
	set := func(d *prometheus.Desc, value float64, labels ...string) {
		for i, l := range labels {
			labels[i] = printable(l)
		}
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	setTime := func(d *prometheus.Desc, at time.Time, labels ...string) {
		if !at.IsZero() {
			set(d, float64(at.UnixMilli())/1000, labels...)
		}
	}
	set(m.binary, 1, s.Product, s.Version)
	if s.MinAvailable > 0 {
		set(m.serving, oneIf(s.NotServing == ""), s.NotServing)
		set(m.needed, float64(s.MinAvailable))
	}
	for _, status := range []tracking.Status{tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed} {
		set(m.status, oneIf(r.Status == status), cmp.Or(string(status), "none"))
	}
	if r.Status != tracking.None {
		set(m.run, 1, r.Kind, r.From, r.Archive.Version, r.Reason)
		setTime(m.started, r.Started)
		setTime(m.ended, r.Ended)
	}
	if r.Status != tracking.None && r.Wave.Of != "" && r.Wave.Of == r.ID {
		set(m.wave, float64(r.Wave.Number))
		set(m.failures, float64(len(r.Wave.Failed)))
	}
	setTime(m.waiting, r.Fleet.HaltedAt, reasons.CommitsLost)
	if r.Status == tracking.Working {
		m.collectTurns(r, setTime)
	}
	setTime(m.trial, s.PutBack)
	set(m.rejected, float64(s.Rejected))
	if s.Last != nil {
		set(m.took, s.Last.Took.Seconds())
		set(m.outage, s.Last.Away.Seconds())
	}
	if s.Previous != "" {
		set(m.previous, 1, s.Previous)
	}
	if s.Expected != "" {
		set(m.drift, 1, s.Version, s.Expected)
	}
	setTime(m.failing, s.Failing)
	if b := s.Bake; b != nil {
		setTime(m.bake, b.Until, b.Version)
		set(m.alarm, oneIf(b.Alarm != ""), b.Version)
	}
	canary := map[string]bool{} // by version
	if r.Analyzed().Evidence != nil {
		canary[r.Archive.Version] = false
	}
	for _, a := range decide.RunAlarms(&r) {
		canary[cmp.Or(a.Version, r.Archive.Version)] = true
	}
	for _, a := range s.Alarms {
		set(m.alarms, 1, a.Source, a.Version)
	}
	for version, raised := range canary {
		set(m.canaryAlarm, oneIf(raised), version)
	}
	if s.Analysis != nil {
		m.collectAnalysis(*s.Analysis, set)
	}
	if f := s.Feed; f != nil {
		set(m.feed, 1, f.Policy.Mode, cmp.Or(f.Waiting, &tracking.Waiting{}).Reason)
		set(m.withdrawn, oneIf(f.Withdrawn != ""))
		setTime(m.feedExpiry, f.Expires)
		if f.Latest != "" {
			set(m.available, 1, f.Latest)
		}
		if f.Problem != nil {
			setTime(m.problem, f.Problem.Since, f.Problem.Reason)
		}
	}
	if m.Certificates != nil {
		setTime(m.expiry, firstExpiry(m.Certificates()))
	}
}

// collectAnalysis exports this member's canary analysis. Without requests, ratios and latencies are absent rather than
// 0.
func (m *collector) collectAnalysis(a tracking.Analysis, set func(*prometheus.Desc, float64, ...string)) {
	set(m.verdict, 1, a.Version, a.Verdict)
	for period, t := range map[string]tracking.Traffic{"before": a.Before, "after": a.After} {
		set(m.period, float64(t.Seconds), period)
		set(m.requests, float64(t.Requests), period)
		if t.Requests > 0 {
			set(m.errorRatio, float64(t.Failed)/float64(t.Requests), period)
			set(m.rejectedRatio, float64(t.Rejected)/float64(t.Requests), period)
		}
		if t.Latency > 0 {
			set(m.latency, t.Latency.Seconds(), period)
		}
	}
}

// collectTurns exports the current wait of the active run r, and the state and deadlines of each upgrading member.
func (m *collector) collectTurns(r tracking.Run, setTime func(*prometheus.Desc, time.Time, ...string)) {
	switch w := r.WaitsFor(); {
	case r.Wish == tracking.Pause:
		setTime(m.waiting, r.PausedAt, reasons.Paused)
	case w != nil:
		setTime(m.waiting, w.Since, w.Reason)
	}
	for _, t := range r.Turns {
		setTime(m.turn, t.Since, t.Member, string(t.State))
		if !t.Began.IsZero() {
			setTime(m.deadline, t.Began.Add(r.Rules.MemberTimeout), t.Member)
		}
		if t.Confirm > 0 && unhealthy(r, t) {
			setTime(m.rollback, t.Since.Add(t.Confirm), t.Member)
		}
	}
}

// unhealthy reports whether the member of t has restarted, and its new binary is not known to be healthy. Only then is
// its deadline for an automatic rollback exported. Soaking means that the binary is healthy and under observation, and
// Stopping that the old one still runs.
func unhealthy(r tracking.Run, t tracking.Turn) bool {
	w := t.Waiting
	if r.Waiting != nil && r.Waiting.Member == t.Member {
		w = r.Waiting
	}
	return (t.State == tracking.Restarting || t.State == tracking.Rejoining) &&
		(w == nil || w.Reason != reasons.Soaking && w.Reason != reasons.Stopping)
}

// printable replaces the unprintable characters in label. Prometheus rejects a whole scrape for invalid UTF-8, and
// would pass control characters on to terminals and chats.
func printable(label string) string {
	return strings.Map(func(c rune) rune {
		if !unicode.IsGraphic(c) {
			return unicode.ReplacementChar
		}
		return c
	}, label)
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func firstExpiry(all []*x509.Certificate) (first time.Time) {
	for _, c := range all {
		if c != nil && (first.IsZero() || c.NotAfter.Before(first)) {
			first = c.NotAfter
		}
	}
	return first
}
