package daemon_test

import (
	"context"
	"log"
	"net"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// If a framework owns main, pass its main function to Main. Where the framework begins to serve, give it a listener,
// and call Start instead of Run. Here a cobra command stands for the framework.
func ExampleServer_Main() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})

	root := &cobra.Command{Use: "app"}
	root.RunE = func(*cobra.Command, []string) error {
		srv := &http.Server{Addr: ":8080"}
		listener, err := beforeServe(self, srv)
		if err != nil {
			return err
		}
		if err := srv.Serve(listener); err != http.ErrServerClosed {
			return err
		}
		return nil
	}
	root.AddCommand(self.Command()) // lists the upgrade commands in the help, and allows flags before them

	if err := self.Main(root.Execute); err != nil {
		log.Fatal(err)
	}
}

// beforeServe belongs in the framework's hook that runs after the handler is set, and before srv serves. In PocketBase,
// that hook is OnServe.
func beforeServe(self *daemon.Server, srv *http.Server) (net.Listener, error) {
	listener, err := self.Listen("tcp", srv.Addr)
	if err != nil {
		return nil, err
	}
	if err := self.Sockets.Attach(srv); err != nil {
		return nil, err
	}

	// If the framework shuts down at SIGTERM itself, set self.Upgrade.Stop instead, which runs only in a restart.
	self.OnStop(func(ctx context.Context) error {
		defer listener.Close()
		return srv.Shutdown(ctx)
	})
	return listener, self.Start()
}
