package requests

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// checkOlder returns a failed check if version next is older than a running version, or than the fleet's data requires.
// The release counter cannot detect every downgrade, because it covers only releases that an upgrade installed.
func checkOlder(v *decide.View, next string) []api.Check {
	failure := func(memberID, title string) []api.Check {
		return []api.Check{{
			ID:        api.CheckOlder,
			Member:    memberID,
			Severity:  api.Blocker,
			Skippable: true,
			Result:    api.Fail,
			At:        v.Now,
			Title:     title,
			Why:       "an older binary may not read the data of a newer one",
			Fix: api.Fix{
				Text: "use a newer release, or add --skip-check archive-older if you intend to downgrade",
			},
		}}
	}

	members := appendMemberBriefs([]api.MemberBrief{{ID: v.Self, Version: v.Local.Version}}, v)
	if newest := newestMemberAbove(members, next); newest.Version != "" {
		return failure(newest.ID, fmt.Sprintf("%s is older than %s, which is running.", next, newest.Version))
	}
	if needed := v.Run.Fleet.Oldest; needed != "" && isOlder(next, needed) {
		return failure(v.Self, fmt.Sprintf("%s is older than %s, which the shared data need.", next, needed))
	}
	return nil
}

// newestMemberAbove returns the member with the newest version of those that are newer than floor, or the zero value if
// there is none.
func newestMemberAbove(members []api.MemberBrief, floor string) (newest api.MemberBrief) {
	for _, member := range members {
		if !isOlder(floor, member.Version) {
			continue
		}
		order, _ := version.Compare(member.Version, newest.Version)
		if newest.Version == "" || order > 0 {
			newest = member
		}
	}
	return newest
}

// isOlder reports whether the versions a and b can be compared, and a precedes b.
func isOlder(a, b string) bool {
	order, ok := version.Compare(a, b)
	return ok && order < 0
}
