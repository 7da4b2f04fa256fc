package upgrade

import (
	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade/internal/lifecycle"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// LeavesBy is for a host that opens its data between restart.New and New. If this program
// turns out to be no good in that time, it is replaced by the previous one as m restarts,
// and keeps the sockets. So clients wait while the data are opened, which may take long
// or hang. Call it right after restart.New.
func (s *Started) LeavesBy(m restart.Method) {
	o := &Orchestrator{life: lifecycle.New(""), c: Config{Restart: m, Logger: hclog.Default().Named("upgrade")}}
	s.complete().Trial.Hosted(o.server())
}
