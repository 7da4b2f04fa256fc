package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/reversal"
)

// maxPast is how many replaced versions a fleet remembers.
const maxPast = 20

// precedes reports whether version a is older than b. If the version strings are not comparable, it uses the order in
// which the fleet installed them.
func (v *View) precedes(a, b string) bool {
	if a == "" || b == "" || a == b {
		return false
	}
	if order, ok := version.Compare(a, b); ok {
		return order < 0
	}
	i := slices.Index(v.Run.Fleet.Past, a)
	j := slices.Index(v.Run.Fleet.Past, b)
	return i >= 0 && (j < 0 || i < j)
}

// tooOld reports whether version is too old to use the fleet's shared data, because a migration or a commit has raised
// the minimum version. It is false outside a fleet.
func (v *View) tooOld(version string) bool { return v.precedes(version, v.Run.Fleet.Oldest) }

// Outdated returns why the local member's version must not serve clients of the fleet, or "" if it may.
func (v *View) Outdated() string {
	switch f, own := v.Run.Fleet, v.Local.Version; {
	case v.tooOld(own):
		return fmt.Sprintf("%s runs %s, and the shared data need %s or later", v.Self, own, f.Oldest)
	case v.Local.Withheld && v.CatchUpKind() != "":
		return fmt.Sprintf("%s runs %s, and stays out of service until it runs %s", v.Self, own, f.Target.Version)
	}
	return ""
}

// Unreadable returns a refusal if the rollback target to cannot read the fleet's shared data, and otherwise nil.
func (v *View) Unreadable(to string) error {
	if reversal.Decide(reversal.Facts{reversal.Migrated: v.tooOld(to)}, reversal.OnRequest).Allows() {
		return nil
	}
	return &api.Refusal{Kind: api.NotReady, Reason: reasons.DataNotReadable,
		Message: fmt.Sprintf("%s cannot read the shared data any more, according to %s", to, v.Run.Fleet.Oldest),
		Remedy:  "build a newer release instead, and install that"}
}

// Unshared reports whether the fleet's record still lets version use the shared data, because no announced migration
// excludes it. Callers pass the previous binary's version, to learn whether a local ban on rollbacks is unknown to the
// fleet.
func (v *View) Unshared(version string) bool { return !v.tooOld(version) }

// noteGrant updates the fleet's version history f when a turn is granted to a member that runs version from. An upgrade
// records its release as begun (Unfinished), and from as replaced (Past). A rollback marks the fleet's target as rolled
// back (Undone).
func (v *View) noteGrant(f *tracking.FleetState, from string) {
	switch {
	case v.Run.Kind != tracking.KindRollback:
		f.Unfinished = withPast(f.Unfinished, v.RunVersion())
		f.Past = withPast(f.Past, from)
		if f.Undone == v.RunVersion() && f.Undone != f.Target.Version {
			f.Undone = "" // the release is being reinstalled, even if this run does not finish
		}
	case v.Run.From == f.Target.Version: // stop catch-ups to this version, even if the rollback does not finish
		f.Undone = v.Run.From
	}
}

// noteHealthy lowers the minimum version for the shared data in f to the run's release, once that has proved healthy on
// a member. An operator who installs a release below the minimum is assumed to know better.
func (v *View) noteHealthy(f *tracking.FleetState) {
	if v.Run.Kind != tracking.KindRollback && v.tooOld(v.RunVersion()) {
		f.Oldest = v.RunVersion()
	}
}

// withPast appends version to a copy of past unless it is empty or present, and keeps the last maxPast entries.
func withPast(past []string, version string) []string {
	if version == "" || slices.Contains(past, version) {
		return past
	}
	return append(slices.Clone(past[max(0, len(past)-maxPast+1):]), version)
}

// setTarget makes the release of the finished run r the fleet's target version, and updates the rollback target.
// Members that join or return later install the target on their own, under the rules of r (Terms).
func (v *View) setTarget(r *tracking.Run) {
	f := &r.Fleet
	was := r.Fleet.Target
	f.SetBy, f.Skip, f.Undone, f.Unfinished, r.Rejected = r.ID, r.Overrides, "", nil, v.Rejected()
	f.Terms = (tracking.Terms{Of: r.ID, Chain: r.Chain(), Rules: r.Rules})
	if r.Rules.BakeTime > 0 {
		f.Terms.BakeEnds = v.Now.Add(r.Rules.BakeTime)
	}
	clearRejection(r, r.Archive.Version)
	f.LastGood = ArchiveOf(&v.Run, LastGood(&v.Run))
	switch to := r.Archive.Version; {
	case r.Kind != tracking.KindRollback:
		f.Target, f.Past = r.Archive, withPast(f.Past, was.Version)
		if before := v.ranBefore(to); before != "" && before != to && before != was.Version {
			f.Before = ArchiveOf(&v.Run, before)
			f.Before.Product = r.Archive.Product
			f.Before.Version = before
		} else if was.Version != to && !v.isRejected(was.Version) {
			f.Before = was
		} else if f.Before.Version == to {
			f.Before = tracking.Archive{}
		}
	case to == was.Version: // the rollback undid an upgrade that had stopped halfway
	case to == f.Before.Version:
		f.Target = f.Before
		f.Before = tracking.Archive{}
	case to == f.LastGood.Version:
		f.Target = f.LastGood
		f.Before = tracking.Archive{}
	default:
		f.Target = r.Archive
		f.Before = tracking.Archive{}
	}
	if r.Kind == tracking.KindRollback && r.From != f.Target.Version {
		f.Undone = r.From
	}
	v.noteHealthy(f)
	f.Past = slices.DeleteFunc(slices.Clone(f.Past), func(past string) bool { return past == f.Target.Version })
}

// StoresOnly reports whether an uploaded archive of version should only be put in the fleet's store, for members that
// catch up or roll back, rather than staged for an upgrade. That is so if it is the fleet's current or previous
// version, and a member would refuse it as a downgrade: counter, its release number, is below the lowest that the
// member accepts (Floor). ownFloor is that limit for the local member.
func (v *View) StoresOnly(version string, counter, ownFloor uint64) bool {
	if !v.Fleet || UnderWay(&v.Run) || v.Run.GoesBack() || v.WithStored(tracking.Archive{Version: version}) == nil {
		return false
	}
	return counter < ownFloor || v.anyPeer(func(peer api.PeerReport) bool { return counter < peer.Floor })
}

// WithStored returns a copy of the run that records a, an archive supplied by an operator, for the fleet's target
// version or the version before it, so that members can download it to catch up or roll back. It returns nil if a has
// another version, or one that was rolled back or that a commit has ruled out.
func (v *View) WithStored(a tracking.Archive) *tracking.Run {
	r := v.Draft()
	f := &r.Fleet
	known := append([]string{Before(r.Ran, f.Target.Version)}, f.Past[:min(len(f.Past), 1)]...)
	i := slices.IndexFunc(known, func(k string) bool { return version.Same(k, a.Version) })
	r.Waiting = v.Run.Waiting
	switch {
	case a.Version == "":
		return nil
	case version.Same(a.Version, f.Target.Version):
		a.Version = f.Target.Version // as its binary spells it
		f.Target = a
	case version.Same(a.Version, f.Before.Version):
		a.Version = f.Before.Version
		f.Before = a
	case version.Same(a.Version, LastGood(&r)):
		a.Version = r.LastGood
		f.LastGood = a
	case f.Before.Version == "" && i >= 0: // older library versions do not record the fleet's first version
		a.Version = known[i]
		f.Before = a
	default:
		return nil
	}
	if !v.usable(a.Version) {
		return nil
	}
	return &r
}

// NeededArchives returns the digests of the archives that a member of a fleet may still have to fetch.
func NeededArchives(r *tracking.Run) []string {
	all := []string{r.Archive.Digest, r.Fleet.Target.Digest, r.Fleet.Before.Digest, lastGoodArchive(r).Digest}
	return slices.DeleteFunc(all, func(d string) bool { return d == "" })
}

// Halt records in r that the local member has detected lost database commits, which stops all restarts until an
// operator resumes.
func (v *View) Halt(r *tracking.Run) {
	r.Fleet.Halted = "the record has lost commits, as " + cmp.Or(v.Self, "a member") + " has detected"
	r.Fleet.HaltedAt = v.Now
	r.Add(v.Now, v.Self, "fleet.halted", "the record has lost commits; no member restarts until an operator resumes")
}

// halted returns the wait reason of a fleet whose database has lost commits, or nil if the fleet is not halted.
func (v *View) halted() *tracking.Waiting {
	if v.Run.Fleet.Halted == "" {
		return nil
	}
	return &tracking.Waiting{
		Reason: reasons.CommitsLost, Since: v.Run.Fleet.HaltedAt, Message: v.Run.Fleet.Halted + "; no member is upgraded or catches up",
		Do: "check that the status shows the run and versions that you expect, and repeat any lost commands; then resume",
	}
}

// StatusFleet returns the fleet section of the status, or nil outside a fleet.
func (v *View) StatusFleet() *api.StatusFleet {
	if !v.Fleet {
		return nil
	}
	f := v.Run.Fleet
	s := &api.StatusFleet{Target: f.Target.Version, Oldest: f.Oldest, MinAvailable: v.MinAvailable,
		CatchingUp: append([]string{}, v.slots()...), LostRollback: v.DueRollback().Version}
	if v.isRejected(s.Target) {
		s.Target = ""
	}
	if len(v.limitHistory()) > 1 && v.outageAfterMigration() {
		s.Migration = f.Oldest
	}
	return s
}
