// Package httpserver adds self-upgrades to a net/http server:
//
//	func main() {
//		self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
//		http.HandleFunc("/", hello)
//		if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
//			log.Fatal(err)
//		}
//	}
//
// The binary now also has the operator's commands. They reach the server through a socket in [Config.Dir], and need no
// login:
//
//	hello upgrade keygen --out release     # once: the key that signs releases
//	hello upgrade hello-1.1.0.zip          # check, stage, start and watch
//
// If the server has a database, open it between [Server.Boot] and [Server.ListenAndServe]. A restart runs the
// deferred calls of main, right before the next binary starts:
//
//	if err := self.Boot(); err != nil {
//		log.Fatal(err)
//	}
//	db := open()
//	defer db.Close()
//
// docs/guides/server.md prepares a server for production, and docs/reference/recipes.md has variations. For a server
// that is not built around net/http, use package daemon.
//
// This package only combines [upgrade.New], [httpapi.New], upgradecmd.New and [restart.New], whose settings are fields
// of [Config]. If it does not fit your server, call those functions yourself.
package httpserver
