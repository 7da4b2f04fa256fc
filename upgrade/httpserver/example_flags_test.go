package httpserver_test

import (
	"context"
	"flag"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// New runs the commands if "upgrade" is the first argument. To allow your own flags before it, pass the remaining
// arguments to cobra. With urfave/cli, do so in the action of a command "upgrade" that sets SkipFlagParsing.
func ExampleServer_Command() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})

	addr := flag.String("listen", ":8080", "the address to listen on")
	flag.Parse()
	if flag.Arg(0) == "upgrade" {
		os.Exit(runUpgradeCommand(self, flag.Args()))
	}

	if err := self.ListenAndServe(&http.Server{Addr: *addr}); err != nil {
		log.Fatal(err)
	}
}

func runUpgradeCommand(self *httpserver.Server, args []string) (exitCode int) {
	root := &cobra.Command{Use: "hello", SilenceUsage: true} // Use is the name of your binary in hints
	root.AddCommand(self.Command())
	root.SetArgs(args)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return upgradecmd.Execute(ctx, root)
}
