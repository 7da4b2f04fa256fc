// Package daemon makes a server replace its own program, whatever it speaks: UDP, a protocol of
// its own over TCP, gRPC, or what a framework serves. It opens no port.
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
// The program now also has the operator's commands, which find the server by its directory:
//
//	dnsd upgrade keygen --out release     # once: the key that signs releases
//	dnsd upgrade dnsd-1.1.0.zip           # check, stage, start and watch
//
// docs/server.md has recipes for UDP, plain TCP, gRPC and frameworks. For a server that is built
// around net/http there is package httpserver.
//
// # A restart
//
//  1. Accepting pauses, and Sockets.Draining is closed. New clients wait in the queue of the
//     kernel. Datagrams are still read. This much is undone if the restart is not permitted.
//  2. The stops of [Server.Add] and [Server.OnStop] run, the last one first, and then
//     Upgrade.Stop. They may close what Listen and ListenPacket have returned: the sockets stay
//     open. Connections that stay are closed after Restart.CloseAfter.
//  3. The next program starts in this process, with the sockets and all that waits in them. If
//     that fails, this program is started again, or Run returns an error.
//
// With Config.HandOver the next program starts beside this one instead, which then finishes its sessions and jobs.
package daemon
