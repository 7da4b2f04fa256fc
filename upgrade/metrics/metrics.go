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

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A Config configures the collector that [New] returns.
type Config struct {
	// Source supplies the upgrade state at each scrape. It is required.
	Source Source

	// Certificates, if set, returns further certificates that this member uses. The expiry metrics cover them, along
	// with those of [upgrade.Snapshot]. Set it for certificates that the library never sees, such as the results of
	// your own GetCertificate.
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

	// This member's binaries.
	m.binary = m.gauge("program_info", "Product and version of the binary that this member runs.", "product", "version")
	m.serving = m.gauge("serving", "1 if this fleet member serves clients; otherwise 0, with the reason.", "reason")
	m.needed = m.gauge("min_available_members", "Minimum number of fleet members that must serve clients.")

	// The run and its turns, which are the same on all members.
	m.status = m.gauge("run_status", "1 for the current status of the upgrade or rollback; otherwise 0.", "status")
	m.run = m.gauge("run_info", "The current or last run (upgrade or rollback).", "kind", "from", "to", "reason")
	m.started = m.gauge("run_start_timestamp_seconds", "When the current or last run started.")
	m.ended = m.gauge("run_end_timestamp_seconds", "When the last run ended.")
	m.waiting = m.gauge("run_waiting_timestamp_seconds", "When the run's current wait began.", "reason")
	m.wave = m.gauge("run_wave", "Number of the run's most recent wave.")
	m.failures = m.gauge("run_failed_members", "Number of failed members that the run has tolerated.")
	m.turn = m.gauge("turn_state_timestamp_seconds", "When an upgrading member entered this state.", "member", "state")
	m.deadline = m.gauge("turn_deadline_timestamp_seconds", "When the member's upgrade times out.", "member")
	m.rollback = m.gauge("turn_put_back_timestamp_seconds",
		"When a restarted member rolls back unless it becomes healthy.", "member")

	// This member's trial and past upgrades.
	m.trial = m.gauge("trial_deadline_timestamp_seconds",
		"When this member rolls back unless its new binary is healthy.")
	m.rejected = m.gauge("rejected_programs", "Number of binaries recorded as rolled back on this machine.")
	m.rolledBack = m.gauge("rolled_back_info", "The version that was rolled back automatically after its trial.",
		"version")
	m.took = m.gauge("last_turn_duration_seconds", "Duration of this member's last upgrade or rollback.")
	m.outage = m.gauge("last_outage_duration_seconds", "Downtime of this member during its last upgrade or rollback.")
	m.previous = m.gauge("previous_program_info", "The binary that this member keeps for a rollback.", "version")
	m.drift = m.gauge("version_drift_info", "Present if this member runs an unexpected version.", "version", "expected")
	m.failing = m.gauge("record_unreachable_timestamp_seconds", "When this member lost access to the upgrade state.")

	// Automatic updates.
	m.feed = m.gauge("feed_info", "The update policy's mode, and why no release is being installed.", "mode", "reason")
	m.available = m.gauge("feed_available_info", "The newer release that the feed offers.", "version")
	m.problem = m.gauge("feed_problem_timestamp_seconds", "When the release feed became unusable.", "reason")
	m.feedExpiry = m.gauge("feed_expiry_timestamp_seconds", "When the release feed expires.")
	m.withdrawn = m.gauge("feed_withdrawn", "1 if a withdrawn release is running; otherwise 0.")

	// Bake time, canary analysis and alarms.
	m.bake = m.gauge("bake_end_timestamp_seconds", "When this member's bake time ends.", "version")
	m.alarm = m.gauge("bake_alarm", "1 if the version failed during its bake time on this member.", "version")
	m.verdict = m.gauge("canary_verdict_info",
		"The verdict of canary analysis on this member's last upgrade.", "version", "verdict")
	m.period = m.gauge("canary_period_seconds", "Length of the period before or after the restart.", "period")
	m.requests = m.gauge("canary_requests", "Number of requests in the period.", "period")
	m.errorRatio = m.gauge("canary_error_ratio", "Share of the period's requests that failed.", "period")
	m.rejectedRatio = m.gauge("canary_rejected_ratio", "Share of the period's requests that were rejected.", "period")
	m.latency = m.gauge("canary_latency_seconds",
		"Geometric mean latency of the period's successful requests.", "period")
	m.canaryAlarm = m.gauge("canary_alarm",
		"1 if canary analysis has raised an alarm for the version; otherwise 0.", "version")
	m.alarms = m.gauge("alarm_info", "An alarm that is raised, and not overruled.", "source", "version")

	m.expiry = m.gauge("certificate_expiry_timestamp_seconds", "Earliest expiry of this member's certificates.")
	m.renewal = m.gauge("certificate_renewal_due_timestamp_seconds", "When the first of them is overdue for renewal.")
	return m
}

// gauge declares a metric, which Describe then lists.
func (m *collector) gauge(name, help string, labels ...string) *prometheus.Desc {
	desc := prometheus.NewDesc("leaderlast_"+name, help, labels, nil)
	m.all = append(m.all, desc)
	return desc
}

type collector struct {
	Config
	all []*prometheus.Desc

	binary, status, run, started, ended, waiting, turn, deadline    *prometheus.Desc
	trial, rejected, took, outage, previous, drift, failing, expiry *prometheus.Desc
	feed, available, problem, feedExpiry, withdrawn, bake, alarm    *prometheus.Desc
	wave, failures, rollback, serving, needed                       *prometheus.Desc
	verdict, period, requests, errorRatio, rejectedRatio, latency   *prometheus.Desc
	canaryAlarm, alarms, rolledBack, renewal                        *prometheus.Desc
}

// Describe implements prometheus.Collector.
func (m *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range m.all {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (m *collector) Collect(to chan<- prometheus.Metric) {
	out := exporter(to)
	snapshot := m.Source.Snapshot()

	out.set(m.binary, 1, snapshot.Product, snapshot.Version)
	if inFleet := snapshot.MinAvailable > 0; inFleet {
		out.set(m.serving, oneIf(snapshot.NotServing == ""), snapshot.NotServing)
		out.set(m.needed, float64(snapshot.MinAvailable))
	}

	m.collectRun(out, &snapshot.Run)
	out.setTime(m.waiting, snapshot.HaltedAt, reasons.CommitsLost) // whether or not a run is in progress
	m.collectMember(out, &snapshot)
	m.collectAlarms(out, &snapshot)
	if snapshot.Analysis != nil {
		m.collectAnalysis(out, snapshot.Analysis)
	}
	if snapshot.Feed != nil {
		m.collectFeed(out, &snapshot)
	}
	m.collectCertificates(out, &snapshot)
}

// collectCertificates exports the earliest dates among the certificates of the library and of the application.
func (m *collector) collectCertificates(out exporter, s *upgrade.Snapshot) {
	expiry := certfile.Expiry{At: s.CertificateExpiry, Due: s.CertificateDue}
	if m.Certificates != nil {
		expiry = expiry.With(m.Certificates()...)
	}
	out.setTime(m.expiry, expiry.At)
	out.setTime(m.renewal, expiry.Due)
}

// An exporter sends the values of one call of Collect.
type exporter chan<- prometheus.Metric

// set exports value.
func (e exporter) set(desc *prometheus.Desc, value float64, labels ...string) {
	for i, label := range labels {
		labels[i] = printable(label)
	}
	e <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
}

// setTime exports at in Unix seconds, unless it is zero.
func (e exporter) setTime(desc *prometheus.Desc, at time.Time, labels ...string) {
	if !at.IsZero() {
		e.set(desc, float64(at.UnixMilli())/1000, labels...)
	}
}

// collectRun exports the current or last run.
func (m *collector) collectRun(out exporter, run *upgrade.SnapshotRun) {
	statuses := []tracking.Status{
		tracking.None, tracking.Staging, tracking.Staged, tracking.Working, tracking.Finished, tracking.Failed,
	}
	for _, status := range statuses {
		out.set(m.status, oneIf(run.Status == status), cmp.Or(string(status), "none"))
	}

	if run.Status != tracking.None {
		out.set(m.run, 1, run.Kind, run.From, run.To, run.Reason)
		out.setTime(m.started, run.Started)
		out.setTime(m.ended, run.Ended)

		if run.Wave != nil {
			out.set(m.wave, float64(run.Wave.Number))
			out.set(m.failures, float64(run.Wave.Failed))
		}
	}

	if run.Status == tracking.Working {
		m.collectTurns(out, run)
	}
}

// collectMember exports this member's trial, the result of its last turn, its binaries and its access to the record.
func (m *collector) collectMember(out exporter, s *upgrade.Snapshot) {
	out.setTime(m.trial, s.PutBack)
	out.set(m.rejected, float64(s.Rejected))
	if s.RolledBack != "" {
		out.set(m.rolledBack, 1, s.RolledBack)
	}
	if s.Last != nil {
		out.set(m.took, s.Last.Took.Seconds())
		out.set(m.outage, s.Last.Away.Seconds())
	}

	if s.Previous != "" {
		out.set(m.previous, 1, s.Previous)
	}
	if s.Expected != "" {
		out.set(m.drift, 1, s.Version, s.Expected)
	}
	out.setTime(m.failing, s.Failing)
}

// collectAlarms exports the bake time and all alarms.
func (m *collector) collectAlarms(out exporter, s *upgrade.Snapshot) {
	// The gauges bake_end_timestamp_seconds and bake_alarm describe this member's bake time.
	if bake := s.Bake; bake != nil {
		out.setTime(m.bake, bake.Until, bake.Version)
		out.set(m.alarm, oneIf(bake.Alarm != ""), bake.Version)
	}

	// The gauge alarm_info has one series for each raised alarm, whatever its source.
	for _, alarm := range s.Alarms {
		out.set(m.alarms, 1, alarm.Source, alarm.Version)
	}

	// The gauge canary_alarm is 0 for a version that canary analysis has judged, and 1 if it has raised an alarm.
	run := &s.Run
	raisedByVersion := map[string]bool{}
	if run.Analyzed {
		raisedByVersion[run.To] = false
	}
	for _, alarm := range s.Alarms {
		if alarm.Source != situation.AlarmCanary {
			continue
		}
		// An alarm without evidence names no version, and counts for the version of the run.
		version := cmp.Or(alarm.Version, run.To)
		raisedByVersion[version] = true
	}
	for version, raised := range raisedByVersion {
		out.set(m.canaryAlarm, oneIf(raised), version)
	}
}

// collectFeed exports the state of automatic updates.
func (m *collector) collectFeed(out exporter, snapshot *upgrade.Snapshot) {
	feed := snapshot.Feed

	waitReason := ""
	if feed.Waiting != nil {
		waitReason = feed.Waiting.Reason
	}
	out.set(m.feed, 1, feed.Policy.Mode, waitReason)
	out.set(m.withdrawn, oneIf(feed.Withdrawn != ""))
	out.setTime(m.feedExpiry, feed.Expires)

	if feed.Latest != "" {
		out.set(m.available, 1, feed.Latest)
	}
	if feed.Problem != nil {
		out.setTime(m.problem, feed.Problem.Since, feed.Problem.Reason)
	}
}

// collectAnalysis exports this member's canary analysis.
func (m *collector) collectAnalysis(out exporter, analysis *tracking.Analysis) {
	out.set(m.verdict, 1, analysis.Version, analysis.Verdict)
	m.collectTraffic(out, "before", analysis.Before)
	m.collectTraffic(out, "after", analysis.After)
}

// collectTraffic exports the traffic of one period. Without requests, ratios and latencies are absent rather than 0.
func (m *collector) collectTraffic(out exporter, period string, traffic tracking.Traffic) {
	out.set(m.period, float64(traffic.Seconds), period)
	out.set(m.requests, float64(traffic.Requests), period)
	if traffic.Requests > 0 {
		out.set(m.errorRatio, float64(traffic.Failed)/float64(traffic.Requests), period)
		out.set(m.rejectedRatio, float64(traffic.Rejected)/float64(traffic.Requests), period)
	}
	if traffic.Latency > 0 {
		out.set(m.latency, traffic.Latency.Seconds(), period)
	}
}

// collectTurns exports the current wait of the active run, and the state and deadlines of each upgrading member.
func (m *collector) collectTurns(out exporter, run *upgrade.SnapshotRun) {
	if !run.PausedAt.IsZero() {
		out.setTime(m.waiting, run.PausedAt, reasons.Paused)
	} else if waiting := run.Waiting; waiting != nil {
		out.setTime(m.waiting, waiting.Since, waiting.Reason)
	}

	for _, turn := range run.Turns {
		out.setTime(m.turn, turn.Since, turn.Member, string(turn.State))
		if !turn.Began.IsZero() {
			out.setTime(m.deadline, turn.Began.Add(run.MemberTimeout), turn.Member)
		}
		if turn.Confirm > 0 && unhealthy(turn) {
			out.setTime(m.rollback, turn.Since.Add(turn.Confirm), turn.Member)
		}
	}
}

// unhealthy reports whether the member of turn has restarted, and its new binary is not known to be healthy. Only then
// is its deadline for an automatic rollback exported.
func unhealthy(turn tracking.Turn) bool {
	if turn.State != tracking.Restarting && turn.State != tracking.Rejoining {
		return false
	}

	waiting := turn.Waiting
	if waiting == nil {
		return true
	}

	// Soaking means that the binary is healthy and under observation, and Stopping that the old one still runs.
	return waiting.Reason != reasons.Soaking && waiting.Reason != reasons.Stopping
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
