// Command tftp is tftpd, a read-only TFTP server that replaces its own binary without losing a request or aborting a
// transfer. This file has all the code that connects it to the library.
//
//	tftpd [-listen :69] [-root files] [-key release.pub]   serve
//	tftpd upgrade ...                                      the operator's commands
//	tftpd demo                                             an upgrade during transfers (demo.go and client.go)
//
// An ordinary user can serve port 69 after: setcap cap_net_bind_service=ep tftpd
//
// A restart waits up to 20 s for active transfers, while new requests queue in the kernel. If your transfers take
// longer, raise Upgrade.StopTimeout.
package main

import (
	"context"
	"flag"
	"log"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

func main() {
	self := daemon.New(daemon.Config{Product: "tftpd", Version: version})

	addr := flag.String("listen", ":69", "UDP `address` to listen on")
	dir := flag.String("root", "files", "`directory` whose files are served")
	key := flag.String("key", "release.pub", "public key that signs releases, or its `file`")
	flag.DurationVar(&self.Upgrade.MinHealthy, "min-healthy", 0,
		"how long a new version must run to be accepted (default 10s)")
	flag.Parse()
	self.Keys = []string{*key}

	if flag.NArg() > 0 {
		log.Printf("%q is no command: there is upgrade, which comes before any flag", flag.Args())
		os.Exit(2)
	}
	if err := serve(self, *addr, *dir); err != nil {
		log.Fatal(err)
	}
}

// serve serves the files in dir until the process is stopped or replaces itself.
func serve(self *daemon.Server, addr, dir string) error {
	requests, err := self.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}

	srv := &server{requests: requests, root: root, report: self.Request}
	self.Add(srv.serve, srv.stop)

	// Refuse a restart after which the directory could not be opened.
	self.Upgrade.Startable = func(context.Context) error {
		_, err := os.Stat(dir)
		return err
	}
	return self.Run(context.Background())
}
