// Package daemon adds self-upgrades to a server of any protocol: UDP, plain TCP, gRPC, or a framework that owns main.
// It opens no port of its own. For a server built around net/http, use package httpserver.
//
//	func main() {
//		self := daemon.New(daemon.Config{Product: "dnsd", Version: version, Keys: []string{"release.pub"}})
//		pc, err := self.ListenPacket("udp", ":53")
//		if err != nil {
//			log.Fatal(err)
//		}
//		srv := &dns.Server{PacketConn: pc, Handler: zones}
//		self.Add(srv.ActivateAndServe, srv.ShutdownContext)
//		if err := self.Run(context.Background()); err != nil {
//			log.Fatal(err)
//		}
//	}
//
// The binary now also has the operator's commands, which reach the server through a socket in [Config.Dir]:
//
//	dnsd upgrade keygen --out release     # once: the key that signs releases
//	dnsd upgrade dnsd-1.1.0.zip           # check, stage, start and watch
//
// The examples cover UDP, plain TCP, workers and frameworks. docs/reference/recipes.md adds gRPC and QUIC.
//
// # Steps of a restart
//
//  1. The server stops accepting, and the channel [restart.Sockets.Draining] is closed. New clients wait in the
//     kernel's queue, and datagrams are still read. This step is undone if the restart is not permitted.
//  2. The stop functions of [Server.Add] and [Server.OnStop] run in reverse order, followed by Upgrade.Stop or else by
//     the deferred calls of main. They may close the results of Listen and ListenPacket; the underlying sockets stay
//     open. Remaining connections are closed after Restart.CloseAfter.
//  3. The next binary starts in this process, and inherits the sockets with their queued connections and datagrams. If
//     that fails, the current binary starts again, or [Server.Run] returns an error.
//
// With [Config.HandOver], the next binary starts in a new process instead, and the old process finishes its sessions
// and jobs.
package daemon
