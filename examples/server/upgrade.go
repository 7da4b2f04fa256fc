package main

import (
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// wire configures the library for this server, which has an exclusive store with a versioned format, its own login, and
// flags for the limits. It mounts the upgrade API on mux, next to the server's own routes.
func (s *server) wire(self *httpserver.Server, mux *http.ServeMux) {
	self.Dir = s.dir
	self.Mux = mux
	self.NoSocket = true // local operators must log in too

	self.API = httpapi.Config{
		Page:      true,
		Challenge: `Basic realm="kvd"`, // for browsers
		Authorize: s.auth.May,          // read-only, except for the administrator
		Principal: func(r *http.Request) string {
			user, _ := s.auth.User(r)
			return user
		},
	}

	self.Upgrade = s.releases.With(upgrade.Config{ // sets Feed and BakeTime from flags
		Tracking:   s.record, // from tracking.NewFile
		Companions: []string{"kvctl"},
		Logger:     s.log.Named("upgrade"),

		Restart:   s.method(self.Sockets), // Sockets.Exec() by default
		Drain:     s.drain(self.Sockets),  // compacts the data, then Sockets.Drain
		Stop:      s.stop,
		Ready:     s.ready,
		Startable: s.startable(), // reads keys, certificate and users again
		Ended:     s.ended,
		Notify:    s.monitoring.Notify(), // a webhook, if a flag names one

		// The rest comes from flags.
		Keys:           s.keys,
		AllowUnsigned:  s.allowUnsigned,
		MinHealthy:     s.minHealthy,
		MemberTimeout:  s.memberTimeout,
		ConfirmTimeout: s.confirmTimeout,
		StartLimit:     s.startLimit,
		StartTime:      s.startTime,
		Watch:          s.watch(),
		SkipChecks:     s.skipChecks,
	})
	s.copies.Attach(&self.Upgrade) // keeps data copies while a rollback is possible
}
