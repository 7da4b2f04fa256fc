// Command etcdkv is a key-value server that embeds etcd and upgrades itself, one member at a time. Try "go run . demo".
// docs/reference/backends.md lists its limits. In your own server, leave out withDemoFault.
//
//	main.go                                the wiring
//	store.go, membership.go, replica.go    the adapters
//	server.go, call.go                     the application, which does not import the library
//	demo*.go                               the demo and its bad releases
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

func main() {
	self := httpserver.New(httpserver.Config{Product: "etcdkv", Version: version})
	opts, err := parseFlags(os.Args[1:])
	must(err)

	self.Dir = filepath.Join(opts.dir, "upgrades")
	self.Keys = []string{opts.releaseKey}
	must(self.Boot()) // may roll back, so it comes before etcd opens its files

	mutualTLS, err := opts.tls.ClientConfig()
	must(err)
	must(self.ServePeers(opts.upgradeAddr, mutualTLS))

	etcd, err := startEtcd(opts)
	must(err)
	local := replica{etcd: etcd.Server, dir: opts.dir}
	must(local.register(version))

	config := &self.Upgrade
	config.Cluster = newMembership(etcd.Server, config.PeerClient)
	config.Tracking = store{etcd: etcd.Server, prefix: "upgrade/"}
	config.Checksum = local.checksum
	config.Readable = local.readable
	config.MinHealthy = opts.minHealthy
	config.Startable = func(context.Context) error { return opts.verifyCertificate() }
	config.Stop = func(context.Context) error {
		etcd.Close()
		return nil
	}

	handler := withDemoFault(etcd.Server, routes(etcd.Server))
	must(self.ListenAndServe(&http.Server{Addr: opts.httpAddr, Handler: handler}))
	etcd.Close()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
