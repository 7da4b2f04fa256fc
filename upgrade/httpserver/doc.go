// Package httpserver makes a server with net/http replace its own program:
//
//	func main() {
//		self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
//		http.HandleFunc("/", hello)
//		if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
//			log.Fatal(err)
//		}
//	}
//
// That is all. The program now also has the operator's commands. They find the server by its
// directory, and need no login:
//
//	hello upgrade keygen --out release     # once: the key that signs releases
//	hello upgrade hello-1.1.0.zip          # check, stage, start and watch
//
// If the server has a database, open it between Boot and ListenAndServe. Close it in
// Upgrade.Stop, which is called just before the next program starts:
//
//	if err := self.Boot(); err != nil {
//		log.Fatal(err)
//	}
//	db := open()
//	self.Upgrade.Stop = func(context.Context) error { return db.Close() }
//
// docs/server.md shows more: TLS, a login, commands of your own, other limits. For a server
// that is not built around net/http there is package daemon.
//
// The package only calls [upgrade.New], [httpapi.New], [upgradecmd.New] and [restart.New], whose
// settings are fields of [Config]. If your server needs something else, call them yourself.
package httpserver
