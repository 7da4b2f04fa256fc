package upgrade

import (
	"cmp"
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A plannedBinary is a binary that takes part in a planned upgrade.
type plannedBinary struct {
	role    features.Role
	name    string // the ID of the member that runs it, or else its version
	library string // "" if it is unknown
}

// describeOlderLibraries lists what the binaries of the upgrade lack. Lacks that affect the same binaries share an
// entry.
func (p *planner) describeOlderLibraries(ctx context.Context) {
	binaries := p.binaries(ctx)
	setup := p.setup()

	groups := []api.OlderLibrary{} // nil would stand for a server that is too old to tell
	for _, lack := range features.Lacks() {
		affected := affectedBy(&lack, binaries, setup)
		if len(affected.Versions) == 0 {
			continue
		}

		i := slices.IndexFunc(groups, func(group api.OlderLibrary) bool { return sameBinaries(&group, &affected) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, affected)
		}
		groups[i].Lacks = append(groups[i].Lacks, lack.Text)
	}
	p.report.OlderLibraries = groups
}

// setup returns how the servers of the plan run.
func (p *planner) setup() features.Setup {
	switch {
	case p.view.Fleet:
		return features.Fleet
	case p.view.Standalone():
		return features.Standalone
	}
	return features.Cluster
}

// binaries returns the binaries that the members run, the new one if it is staged, and the rollback target if that is
// not among them.
func (p *planner) binaries(ctx context.Context) (all []plannedBinary) {
	for _, m := range p.view.Members {
		id := string(m.ID)
		all = append(all, plannedBinary{role: features.Running, name: id, library: p.view.Library(id)})
	}

	if p.opt.Head == nil {
		library := p.o.checker.StagedLibrary(ctx, &p.view.Run)
		version := cmp.Or(p.report.To, "unknown") // an archive without a manifest names none
		all = append(all, plannedBinary{role: features.New, name: version, library: library})
	}

	// A member's turn makes the binary that it runs now its rollback target. Without a turn, it keeps the previous one.
	hasTurn := slices.ContainsFunc(p.pending, func(step PlanStep) bool { return step.Member == p.o.self })
	if previous := p.o.binaries.PreviousVersion(); previous != "" && !hasTurn {
		file := features.Binary{Path: p.o.started.Program.PreviousPath()}
		library, _ := file.Library() // a rollback reports a file that cannot be read
		all = append(all, plannedBinary{role: features.Kept, name: previous, library: library})
	}
	return all
}

// affectedBy returns an entry without lacks that names those of binaries that have lack. It is zero if none has.
func affectedBy(lack *features.Lack, binaries []plannedBinary, setup features.Setup) (group api.OlderLibrary) {
	for _, binary := range binaries {
		if !lack.Affects(binary.library, setup, binary.role) {
			continue
		}

		switch binary.role {
		case features.Running:
			group.Members = append(group.Members, binary.name)
		case features.New:
			group.Release = binary.name
		case features.Kept:
			group.RollbackTarget = binary.name
		}
		if !slices.Contains(group.Versions, binary.library) {
			group.Versions = append(group.Versions, binary.library)
		}
	}
	slices.Sort(group.Versions)
	return group
}

// sameBinaries reports whether a and b name the same binaries.
func sameBinaries(a, b *api.OlderLibrary) bool {
	return slices.Equal(a.Members, b.Members) && a.Release == b.Release && a.RollbackTarget == b.RollbackTarget
}
