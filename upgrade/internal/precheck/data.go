package precheck

import (
	"context"
	"path/filepath"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/host"
)

// DataCopy is the id of the check whether the data of the server can be copied. It is made only
// for servers whose data the library keeps.
const DataCopy = "data-copy"

func (p Machine) dataCopy(context.Context) finding {
	if p.Data == nil {
		return passes("the library keeps no copies of them")
	}
	need := p.Data()
	f := p.canCopy(need)
	if len(need.Links) == 0 || f.Result == api.Fail && !f.Warns {
		return f
	}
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

// canCopy checks permissions and free space, and that the next binary can handle the copy.
func (p Machine) canCopy(need datafiles.Needs) finding {
	if need.Obstacle != nil {
		return fails("The data cannot be copied, or not be put back.", need.Obstacle.Error(),
			"Give "+host.WhoRuns()+" that right, or name what is no data in datacopy.Config.Skip.", "")
	}
	f := passes("there is nothing to copy")
	if need.Files > 0 {
		f = p.roomForData(need)
	}
	if f.Result == api.Fail || need.EarlierCopies && need.EarlierRestores || p.Earlier == nil || !p.Earlier() {
		return f
	}
	if !need.EarlierCopies {
		f = fails("The next program could not copy the data, and would not start.",
			"it has an earlier version of the library, which needs a place beside "+need.Path,
			"Build it with this version of the library, or let the server write to "+filepath.Dir(need.Path)+".", "")
		f.Hopeless = true
		return f
	}
	f = fails("The next program could not put a copy of the data back safely.",
		"it has an earlier version of the library, and "+need.Path+" is a mount point or a link, or holds the files of upgrades",
		"Make a backup first, and build the next release with this version of the library.", "")
	f.Warns = true
	return f
}

func (p Machine) roomForData(need datafiles.Needs) finding {
	var more, files int64
	if space, err := host.SpaceAt(need.Dir); err == nil {
		more, files = p.besidesOn(space.Dev)
	}
	f := RoomFor(need.Bytes+more, need.Files+files, need.Dir)
	if f.Result != api.Fail {
		return f
	}
	if need.Shares() {
		return passes("a copy shares its blocks with the data")
	}
	f.Hopeless = false // without the check the trial goes on without a copy
	f.Title = "There is no room for a copy of the data."
	f.Seen += " in " + need.Dir + "; the data take " + humanize.Bytes(need.Bytes)
	f.Fix.Text += " Older copies are named by status, and a commit removes them."
	return f
}
