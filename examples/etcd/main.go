// Command etcdkv is a key-value server that embeds etcd and upgrades itself, one member at a time. Try "go run . demo".
// docs/reference/backends.md walks through it.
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
	exitAfterDemo(os.Args[1:])
	o, err := parseFlags(os.Args[1:])
	must(err)
	self.Dir = filepath.Join(o.dir, "upgrades")
	self.Keys = []string{o.releaseKey}
	must(self.Boot()) // may roll back, so it comes before etcd opens its files

	mutualTLS, err := o.tls.ClientConfig()
	must(err)
	must(self.ServePeers(o.upgradeAddr, mutualTLS))
	etcd, err := startEtcd(o)
	must(err)
	local := replica{etcd.Server, o.dir}
	must(local.register(version))

	up := &self.Upgrade
	up.Cluster = newMembership(etcd.Server, up.PeerClient)
	up.Tracking = store{etcd.Server, "upgrade/"}
	up.Checksum = local.checksum
	up.Readable = local.readable
	up.MinHealthy = o.minHealthy
	up.Stop = func(context.Context) error { etcd.Close(); return nil }
	up.Startable = func(context.Context) error { return o.verifyCertificate() }
	must(self.ListenAndServe(&http.Server{Addr: o.httpAddr, Handler: withDemoFault(etcd.Server, routes(etcd.Server))}))
	etcd.Close()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
