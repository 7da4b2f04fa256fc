package features

import "github.com/leaderlast/leaderlast/internal/version"

// A Setup is a set of the ways in which servers run.
type Setup int

const (
	Standalone Setup = 1 << iota
	Cluster
	Fleet

	AnySetup = Standalone | Cluster | Fleet
)

// A Role is a set of the parts that a binary can play in an upgrade.
type Role int

const (
	Running Role = 1 << iota // a member runs it, so the upgrade is from it
	New                      // the upgrade is to it
	Kept                     // it is the rollback target, and no longer runs

	AnyRole = Running | New | Kept
)

// A Lack is a limitation of some older library versions.
type Lack struct {
	// Text states the limitation and its consequence. It completes a sentence whose subject is the library version.
	Text string

	first string // the oldest version that has it; "" for all up to last
	last  string // the newest version that has it
	setup Setup  // where it matters; 0 for everywhere
	role  Role   // for which binaries it matters; 0 for all
}

// Affects reports whether l matters for a binary of the given library version, which may be "" or [BeforeFeatures].
func (l *Lack) Affects(library string, setup Setup, role Role) bool {
	if l.setup != 0 && l.setup&setup == 0 {
		return false
	}
	if l.role != 0 && l.role&role == 0 {
		return false
	}

	if library == BeforeFeatures { // no lack distinguishes these two
		library = "0.2.0"
	}
	return atMost(library, l.last) && (l.first == "" || atMost(l.first, library))
}

// atMost reports whether the versions a and b can be compared, and a is not the newer one.
func atMost(a, b string) bool {
	order, ok := version.Compare(a, b)
	return ok && order <= 0
}

// LacksOf returns the texts of the lacks that affect a binary of the given library version.
func LacksOf(library string, setup Setup, role Role) (texts []string) {
	for _, lack := range Lacks() {
		if lack.Affects(library, setup, role) {
			texts = append(texts, lack.Text)
		}
	}
	return texts
}

// Lacks returns the limitations of older library versions, those of the newest first.
//
// It omits what a plan says in another place: that there is no trial of the leader or of a snapshot, no bake time, or
// no check of the data after a rollback. What no plan can see, such as the rules of an image, is in CHANGELOG.md.
func Lacks() []Lack {
	const several = Cluster | Fleet

	return []Lack{
		{last: "0.6.0", Text: "does not observe a rollback to it; " +
			"after a rollback from it, only crashes count and no member returns"},
		{last: "0.6.0", Text: "keeps no last good release, and neither uses nor passes on its baseline"},
		{last: "0.6.0", Text: "raises no new alarm after resume, except for crashes"},
		{last: "0.6.0", Text: "neither counts nor restarts an exit with an unknown status"},
		{last: "0.6.0", role: Running, Text: "has a watchdog that gives the new binary no second start, " +
			"and runs the application's init functions"},
		{last: "0.6.0", Text: "stalls clients and fails the upgrade if it restarts during a long download or an " +
			"event stream, unless CloseAfter is set"},
		{last: "0.6.0", Text: "has no warm-up, so in a hand-over the new process accepts clients before it is ready"},
		{last: "0.6.0", setup: several, Text: "refuses drain, --stagger, and resume in a rolling restart; " +
			"a rollback to it cancels a drain"},
		{last: "0.6.0", setup: several, Text: "keeps leadership at SIGTERM, and counts as up until it exits"},
		{last: "0.6.0", setup: Cluster, Text: "stops checking an upgraded leader or an old voter that restarts, " +
			"and lets a damaged member keep leadership"},
		{first: "0.6.0", last: "0.6.0", setup: Cluster, role: New, Text: "always keeps the snapshot of its trial; " +
			"use --skip-check snapshot-trial if you rely on the log alone"},

		{last: "0.5.0", Text: "counts no crashes after the run, except in a bake time"},
		{last: "0.5.0", Text: "ignores the alarms of earlier runs as the leader, and erases them at an upload"},
		{last: "0.5.0", Text: "rejects --skip-check response-content"},
		{last: "0.5.0", Text: "can lose the requests of slow HTTP/2 clients when it restarts"},
		{last: "0.5.0", setup: several, Text: "makes the rollback target wrong if it was excluded from an upgrade " +
			"and still keeps that release; stop it, and roll back with --forget"},
		{last: "0.5.0", setup: Cluster, Text: "as the last voter, takes snapshots in Stop, does not start its " +
			"prepared binary after crashes in Apply, and does not count returns of leadership"},
		{last: "0.5.0", setup: Fleet, Text: "as a follower, does not report in available or latest that it could not " +
			"read the feed"},
		{first: "0.5.0", last: "0.5.0", role: Running, Text: "records a baseline in which only empty bodies count " +
			"as changed content, and long RPC methods share a route"},
		{first: "0.5.0", last: "0.5.0", role: New, Text: "judges no media types or JSON, " +
			"and rejections and empty bodies only on busy routes"},
		{first: "0.5.0", last: "0.5.0", Text: "counts short responses to GET as failed if CloseAfter is set, so an " +
			"upgrade from it does not judge them, and one to it may need --skip-check canary-analysis"},
		{first: "0.5.0", last: "0.5.0", setup: several, Text: "as the leader, raises the alarm for crashes only once " +
			"a quarter of the judged members report them"},

		{last: "0.4.0", Text: "does not start if a key file is missing"},
		{last: "0.4.0", setup: Cluster, Text: "is not asked for its progress, so a stalled replica goes unnoticed"},
		{last: "0.4.0", setup: Fleet, Text: "does not remember rollbacks; stop it before you restore a backup"},
		{last: "0.4.0", role: New, Text: "is not judged by canary analysis"},
		{first: "0.4.0", last: "0.4.0", role: Running, Text: "records a baseline of response statuses and path " +
			"prefixes only; with MinHealthy, no trial of a manual run is prolonged"},

		{last: "0.3.0", role: Running, Text: "records no baseline, so canary analysis does not judge this upgrade"},
		{last: "0.3.0", role: Running, Text: "lets the check next-upgrade only warn, so a lost Feed goes through"},
		{last: "0.3.0", Text: "erases the list of rolled-back releases at an upload"},
		{last: "0.3.0", Text: "as a rollback target, needs a key that the release before it trusted; " +
			"keep one for one more release"},
		{last: "0.3.0", setup: Fleet, Text: "rolls back only to a binary that it keeps, cuts no hanging requests, " +
			"stays the leader when it hangs, and cannot recover from a failed migration"},
		{first: "0.3.0", last: "0.3.0", setup: Fleet, Text: "keeps release ages and sent notifications on its own " +
			"disk, so under a newer leader an age can restart and a notification can repeat"},
		{first: "0.3.0", last: "0.3.0", setup: Fleet, Text: "refuses --fetch-by-wave and ignores it in a policy; " +
			"under it as the leader, all members download at once"},

		{last: "0.2.0", setup: several, Text: "has no waves, so members upgrade one at a time"},
		{last: "0.2.0", Text: "has no automatic updates, so the policy cannot be set"},
		{last: "0.2.0", Text: "deletes data copies, so those of other versions get dated names before it starts"},
		{last: "0.2.0", Text: "cannot restore data on a mount point or in its own directory"},
		{last: "0.2.0", Text: "refuses put-back for an accepted version; use a newer build with --program"},
		{last: "0.2.0", Text: "rejects --skip-check member-port-open, ignores audit notes, " +
			"and keeps no output of a failed version"},
		{last: "0.2.0", Text: "as the leader, sends only the latest run's result to webhooks"},
		{last: "0.2.0", setup: Cluster, Text: "does not remember finished runs when a raft backup is restored"},
	}
}
