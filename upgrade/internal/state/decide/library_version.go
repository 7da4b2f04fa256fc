package decide

import (
	"cmp"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A member whose library is older than features.OldestLibrary gets no turn. A cluster refuses an upgrade unless the
// operator excludes that member, and excludes it from every rollback. It still counts toward the quorum. A fleet skips
// it, and it catches up after the run with its own code.

// Library returns the library version of member, or "" if it has stated none. Unless the member has just been asked,
// it is that of the process that wrote its last report.
func (v *View) Library(member string) string {
	library, _ := v.library(member)
	return library
}

// library is like Library. known is false if the member has neither answered nor reported.
func (v *View) library(member string) (library string, known bool) {
	if member == v.Self {
		return features.LibraryVersion, true
	}
	if library, answered := v.Libraries[member]; answered {
		return library, true
	}

	report := v.Reports[member]
	if report.FeaturesOf != report.Boot { // a process that lists no features has preserved the list of another
		return "", true
	}
	return features.LibraryOf(report.Features...), report.Boot != ""
}

// LibraryTooOld reports whether member is known to have a library that is too old for this one.
func (v *View) LibraryTooOld(member string) bool {
	library, known := v.library(member)
	return known && features.TooOld(library)
}

// CanTakePart reports whether member is healthy, and has a library that is recent enough.
func (v *View) CanTakePart(member string) bool { return v.Healthy(member) && !v.LibraryTooOld(member) }

// WhyLibraryTooOld returns the message for a member whose library is too old, and "" for any other.
func (v *View) WhyLibraryTooOld(member string) string {
	if !v.LibraryTooOld(member) {
		return ""
	}
	return describeOlderLibrary(member, v.RunningVersion(member))
}

// describeOlderLibrary returns the message for a member whose library is too old. version may be "".
func describeOlderLibrary(member, version string) string {
	return features.InstallOldestFirst(member + " runs " + cmp.Or(version, "a release") + ", which")
}

// OlderLibraries returns the healthy members of a cluster whose library is too old. The report of a member that is down
// may be out of date.
func (v *View) OlderLibraries() []string {
	if v.Rules().SkipsMembers() {
		return nil
	}
	return MemberIDsWhere(v.Members, func(id string) bool { return v.Healthy(id) && v.LibraryTooOld(id) })
}

// WithOlderLibraries returns excluded, and the members that a cluster must exclude for their library versions.
func (v *View) WithOlderLibraries(excluded []string) []string {
	return Union(excluded, v.OlderLibraries())
}

// RequireLibraries refuses an upgrade of a cluster in which a member's library is too old.
func (v View) RequireLibraries() error {
	if older := v.OlderLibraries(); len(older) > 0 {
		return RefuseOlderMember(older[0], v.RunningVersion(older[0]))
	}
	return nil
}

// RefuseOlderMember returns the refusal of an upgrade because member, which runs version, has a library that is too
// old.
func RefuseOlderMember(member, version string) *api.Refusal {
	return RefuseOlderLibrary(member, version, "or continue without it, with"+forgetFlags([]string{member}))
}

// RefuseOlderLibrary is like [RefuseOlderMember] for any request. alternative is the end of the remedy.
func RefuseOlderLibrary(member, version, alternative string) *api.Refusal {
	return &api.Refusal{
		Kind:    api.Unsupported,
		Reason:  reasons.EarlierVersion,
		Member:  member,
		Message: describeOlderLibrary(member, version),
		Remedy:  "install that release on " + member + " manually; " + alternative,
	}
}
