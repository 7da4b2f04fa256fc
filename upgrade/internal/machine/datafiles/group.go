package datafiles

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Detected returns the Set for the database at c.Path, which the library has found by itself. binaryPath is the path of
// the server's binary, and replicated says whether its cluster replicates the database.
func Detected(c Config, binaryPath string, replicated bool) *Set {
	if c.Logger == nil {
		c.Logger = nopLogger{}
	}
	where := location{Path: c.Path, Replicated: replicated, binary: binaryPath}
	return &Set{Config: c, where: where, detected: true}
}

// A Group is all the data of one server: what the application has named, and each detected database.
type Group []*Set

// NewGroup returns the Group of named, which may be nil, and of those detected databases that are not part of it.
func NewGroup(named *Set, detected []*Set) Group {
	var group Group
	if named != nil {
		group = append(group, named)
	}
	for _, set := range detected {
		if named == nil || !named.Covers(set.Path) {
			group = append(group, set)
		}
	}
	return group
}

// Each calls f for every Set, and joins the errors.
func (g Group) Each(f func(*Set) error) error {
	var errs []error
	for _, set := range g {
		errs = append(errs, f(set))
	}
	return errors.Join(errs...)
}

// attention ranks the outcomes of a rollback by how much they concern the operator.
func attention(outcome string) int {
	return slices.Index([]string{tracking.DataKept, tracking.DataReplaced, tracking.DataUnchecked}, outcome)
}

// Status is like [Set.Status] for a Group that is not empty. The outcome is the one that needs the most attention.
func (g Group) Status(version string) api.StatusData {
	all := g[0].Status(version)
	texts := map[string][]string{all.Outcome: {all.Text}}
	for _, set := range g[1:] {
		status := set.Status(version)
		all.Copies = append(all.Copies, status.Copies...)
		all.Aside = append(all.Aside, status.Aside...)
		texts[status.Outcome] = append(texts[status.Outcome], status.Text)
		if attention(status.Outcome) > attention(all.Outcome) {
			all.Path = status.Path
			all.Outcome = status.Outcome
			all.Rest = status.Rest
		}
	}

	// Whatever else has happened, the operator must learn of data that was set aside.
	reported := texts[all.Outcome]
	if all.Outcome == tracking.DataUnchecked {
		reported = append(reported, texts[tracking.DataReplaced]...)
	}
	all.Text = strings.Join(slices.Compact(reported), "; ")
	return all
}

// Needs is like [Set.Needs] for a Group that is not empty. It assumes that all copies share the disk of the largest.
func (g Group) Needs() Needs {
	all := g[0].Needs()
	largest := all.Bytes
	for _, set := range g[1:] {
		needs := set.Needs()
		all.Bytes += needs.Bytes
		all.Files += needs.Files
		all.Obstacle = cmp.Or(all.Obstacle, needs.Obstacle)
		if needs.Bytes > largest {
			largest = needs.Bytes
			all.Dir = needs.Dir
			all.Shares = needs.Shares
		}
	}
	return all
}

// With returns the Sets that have data to restore in a rollback to version. A database that a later version has
// created has none.
func (g Group) With(version string) Group {
	return slices.DeleteFunc(slices.Clone(g), func(set *Set) bool { return set.Source(version) == nil })
}

// PlanRestore is like [Set.PlanRestore], for the Sets that have data to restore.
func (g Group) PlanRestore(outgoing, target string) error {
	restorable := g.With(target)
	if len(restorable) == 0 {
		return fmt.Errorf("there is no copy of the data for %s", target)
	}
	return restorable.Each(func(set *Set) error { return set.PlanRestore(outgoing, target) })
}

// Returned is like [Set.Returned], and chooses the outcome that needs the most attention.
func (g Group) Returned() (version, outcome string) {
	for _, set := range g {
		itsVersion, itsOutcome := set.Returned()
		if version == "" || attention(itsOutcome) > attention(outcome) {
			version = itsVersion
			outcome = itsOutcome
		}
	}
	return version, outcome
}

// Source is like [Set.Source], for the first Set that has a copy.
func (g Group) Source(to string) *api.DataFile {
	for _, set := range g {
		if source := set.Source(to); source != nil {
			return source
		}
	}
	return nil
}

// Judged is like [Set.Judged]. It reports true once any Set has a decision, or has been refused.
func (g Group) Judged(version string) (judged bool, refused string) {
	for _, set := range g {
		itsJudged, itsRefusal := set.Judged(version)
		judged = judged || itsJudged
		refused = cmp.Or(refused, itsRefusal)
	}
	return judged, refused
}
