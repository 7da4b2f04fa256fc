package httpserver_test

import (
	"log"
	"log/slog"
	"net/http"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// The library logs to standard error through hclog, until you set your own logger. That logger is also the default of
// Restart.Logger, API.Logger and Data.Logger. The watchdog always writes to standard error, because it runs before your
// configuration is read.
func Example_logger() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
	logAsJSON(self)
	if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
		log.Fatal(err)
	}
}

func logAsJSON(self *httpserver.Server) {
	logger := slog.New(slog.NewJSONHandler(os.Stdout, nil))
	self.Upgrade.Logger = logger.With("component", "upgrade")
}
