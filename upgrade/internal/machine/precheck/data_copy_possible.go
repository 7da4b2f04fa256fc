package precheck

import (
	"context"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// DataCopy is the ID of the check that the application's data can be copied. It runs only if the library manages copies
// of the data.
const DataCopy = "data-copy"

// dataCopy checks that the application's data can be copied, and warns about symbolic links whose targets a copy would
// omit.
func (p Machine) dataCopy(context.Context) finding {
	if p.Data == nil {
		return passes("the library keeps no copies of the data")
	}

	need := p.Data()
	f := p.canCopy(need)
	blocks := f.Result == api.Fail && !f.Warns
	if blocks || len(need.Links) == 0 {
		return f
	}

	return withLinkWarning(f, need)
}

// withLinkWarning returns a warning about the symbolic links in need, whose targets a copy omits. If f is a warning
// already, the result extends it.
func withLinkWarning(f finding, need datafiles.Needs) finding {
	seen := "a rollback does not restore " + datafiles.LinkTargets(need.Links)
	if f.Warns {
		f.Seen += "; " + seen
		return f
	}
	f = fails("A symbolic link leads out of the data, and its target is not copied.", seen,
		"Back up the target first, or move it into Data.Path. If it holds no data, add the link to Data.Skip.", "")
	f.Warns = true
	return f
}

// canCopy checks that the application's data can be copied for a rollback, and restored.
func (p Machine) canCopy(need datafiles.Needs) finding {
	if need.Obstacle != nil {
		return fails("The data cannot be copied, or cannot be restored.", need.Obstacle.Error(),
			"Give "+sysinfo.CurrentUser()+" that permission, or list paths that hold no data in datacopy.Config.Skip.", "")
	}

	if need.Files == 0 {
		return passes("there is nothing to copy")
	}
	return p.spaceForData(need)
}

// spaceForData checks that a copy of the data fits on its disk, together with the new binary if that is on the same
// disk.
func (p Machine) spaceForData(need datafiles.Needs) finding {
	var more, files int64
	if space, err := sysinfo.SpaceAt(need.Dir); err == nil {
		more, files = p.binaryDirNeedsOn(space.Dev)
	}
	f := CheckSpace(need.Bytes+more, need.Files+files, need.Dir)
	if f.Result != api.Fail {
		return f
	}
	if need.Shares() {
		return passes("a copy shares its blocks with the data")
	}
	f.Hopeless = false // if the check is skipped, the trial proceeds without a copy
	f.Title = "There is not enough free space for a copy of the data."
	f.Seen += " in " + need.Dir + "; the data take " + humanize.Bytes(need.Bytes)
	f.Fix.Text += " The status command lists older copies, and a commit removes them."
	return f
}
