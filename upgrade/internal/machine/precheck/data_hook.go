package precheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// DataHook is the ID of the check that a hook can vouch for the application's databases after a rollback. Only an
// operator's upgrade has to pass it: any other copies the databases instead.
const DataHook = api.CheckDataHook

// dataHook checks that the application's settings about its data have taken effect, and that no database lacks a hook.
func (p Machine) dataHook(context.Context) finding {
	const install = " Install the release that does so with --skip-check " + DataHook + "."
	if p.LateData != "" {
		return fails("A setting that protects the data has no effect.", p.LateData,
			"Set Config.Data in New, and call Boot before the server opens its data."+install, "")
	}
	if len(p.Unvouched) == 0 {
		return finding{Result: omitted}
	}

	seen := "the server writes to " + strings.Join(p.Unvouched, " and ") +
		", and has neither Readable nor Data with Check or Format"
	advice := fmt.Sprintf("Add self.Upgrade.Readable = upgrade.AlwaysReadable if older versions can read "+
		"what newer ones write, or if you call NoWayBack before each migration. Otherwise set "+
		"self.Data = datacopy.Config{Path: %q, Check: checkSchema}, and call Boot before you open it.", p.Unvouched[0])
	return fails("Nothing tells whether an older version can read the database.", seen, advice+install, "")
}
