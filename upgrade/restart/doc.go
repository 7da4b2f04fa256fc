// Package restart replaces the program of a running server without its clients noticing.
// It can be used alone, without the rest of the library.
//
// When the server starts:
//
//	sockets, err := restart.New(restart.Config{AcceptWhenReady: true})
//	l, err := sockets.Listen(ctx, "tcp", ":8080") // in place of net.Listen
//	err = sockets.Attach(server)                  // an *http.Server, before Serve
//	go server.Serve(l)
//	sockets.Ready() // clients are accepted from here on
//
// To restart it with the program that is then at path:
//
//	undo, err := sockets.Drain(ctx)         // no request is in flight after this
//	closeStores()
//	err = sockets.Exec().Restart(ctx, path) // returns only if it failed
//	undo()                                  // then the server serves on
//
// There are several ways to restart, each a [Method]:
//
//	Sockets.Exec      the process becomes the new program
//	Sockets.HandOver  the new program starts beside the old one, which finishes its work
//	Exit              the process ends, and its supervisor starts the server again
//	Command           somebody else restarts the server
//
// # The order of calls
//
// At the start:
//
//  1. [New], before anything starts children or changes the working directory.
//  2. [Sockets.Listen], ListenPacket or File for everything that is to stay open.
//  3. [Sockets.Attach] for each http.Server, before Serve, and [Sockets.AttachStop] for other
//     servers.
//  4. [Sockets.Ready] when the server really serves. With [Config.AcceptWhenReady] no
//     client is accepted before. Set it in every host that calls Ready.
//
// To restart: Drain, then stop stores and workers, then Restart of a Method. If that returns
// an error, call undo. If the stop is slow or closes sockets, call KeepSockets of the Method before it; then
// nothing can be undone. A Method that Overlaps is called without Drain, and stops what
// has to be stopped itself.
//
// You may leave out any of this. Exec works without sockets, too, but then clients are
// refused until the new program listens.
//
// # Accepting when ready
//
// With AcceptWhenReady a program that fails before Ready takes no request with it, after an exec as after a hand-over.
// The application has to make that call itself: upgrade.Config.Ready cannot open the port, because it asks the server
// through that port. The setting holds at every start, so an application that asks its own port too early finds out at
// its first start, and not in an upgrade.
//
// All clients that have waited come in at once. For the first 50 ms those that are being served go before the next
// one, so that the first answers do not wait for the TLS handshakes of all.
//
// # What is promised
//
//   - A connection that has reached the queue of the kernel is neither refused nor reset. It
//     waits. The queue must be long enough: the backlog has to exceed connections per
//     second times the length of the pause.
//   - A request that a handler has seen is answered by that program, in full, or named in
//     the error of a Drain that was undone.
//   - Between Drain and its undo, or the exec, no handler begins. What arrives stays in the
//     kernel.
//   - If a drain is undone or an exec fails, nothing is lost.
//
// So no request fails over HTTP/1.1, plain or TLS, on a fresh connection or one kept alive, GET
// or POST. The same holds for HTTP/2, for clients that obey GOAWAY and can send their bodies
// twice (in Go: Request.GetBody).
//
// There is one exception. After accepting has paused, the drain freezes each connection whose
// client has been silent for Quiet. A request that arrives there after the drain is lost at the
// exec, unless KeepSockets has closed the connection first. The drain does not count it as silence
// if the server is slow in a TLS handshake, or reads late.
//
// A restart uses only documented behaviour of net/http, with one exception: a Connection: close
// header becomes GOAWAY in HTTP/2 (golang/go#20977). Without that the drain would wait for a
// busy HTTP/2 connection, and be undone.
//
// # Counting requests
//
// For canary analysis, Sockets counts the requests of attached servers by route and result, and those that are
// reported with [Sockets.Request]. [Method.Traffic] passes the counts to the engine. Health checks and the library's
// own API are not counted.
//
// Handlers get a wrapper with the methods of the real ResponseWriter, and Unwrap. It costs one allocation per request.
// sendfile, hijacking, streams, trailers, panics and http.MaxBytesReader work as without it. The log line of net/http
// about a superfluous WriteHeader call names the wrapper instead of the handler.
//
// # What it costs
//
// A [Report] counts what a restart did to clients. The next program reads it with
// [Sockets.Last].
//
//   - Paused: clients wait while the last requests finish and the new program starts. That
//     takes at most DrainBound, Quiet and the start. With AcceptWhenReady the start lasts
//     until Ready.
//   - Retired: idle connections are closed by KeepSockets or the exec. If a client speaks in that
//     round trip, its request is lost. Quiet makes that rare. What an HTTP/2 client sends after
//     GOAWAY counts here too: GOAWAY has told it to send that again.
//   - Cut: requests that were in flight at the exec, also if only a part of them had arrived.
//     This happens only in a rollback, with CutRequests, if a client spoke between Drain and exec, or to
//     requests that outlast DrainBound: with CloseAfter, or over golang.org/x/net/http2/h2c.
//   - Hijacked: WebSockets, and connections of servers that are not attached, are the host's
//     business. They end at the exec, or after [Config.CloseAfter]; [Sockets.Draining] tells the
//     host of the restart.
//
// Datagrams that the host has already read, and anything else in its memory, are not counted.
// Those that find the receive buffer full are logged by Ready, on Linux.
//
// After an exec there is no way back once the new program runs. So try it out first.
//
// # Exec or hand-over
//
// A hand-over pauses nobody: the old program accepts until the next one does, and then goes
// on for the clients that it has. And there is a way back until the next program is
// confirmed. But two servers must be able to run at the same time, there must be memory for
// both, and the PID changes.
//
//   - If a store cannot be open twice (HandOverConfig.Release), clients wait from the end of
//     the drain until the next program is ready, as with an exec. Idle connections are closed
//     at the beginning of that time.
//   - If the next program does not become ready, no request is lost. If it dies after that but
//     before it is confirmed, the connections that it has accepted are lost with it.
//
// # What the host must do
//
//   - Set ReadHeaderTimeout below DrainBound, and WriteTimeout if answers can stall: half a
//     request counts as a request.
//   - Leave IdleTimeout at 0, or longer than its clients stay idle. Otherwise connections are
//     closed with the same race as at an exec, without any restart.
//   - End streams and long polls when Draining is closed, or set CloseAfter.
//   - Never call Shutdown or SetKeepAlivesEnabled(false) of an http.Server in place of a drain. Both
//     lose requests that have been read or are still in the socket.
//   - Open files with close-on-exec, as package os does, and start children through packages
//     os or syscall. Such children cannot inherit a socket by accident.
//
// # Where to read on in the source
//
// sockets.go has Config and its defaults, and drain.go lets clients finish. longlived.go has the
// policy for those that never do, stop.go runs a server's own stop, and keep.go keeps what that closes.
// pass_unix.go passes files to the next program: exec_unix.go, child_unix.go (a hand-over)
// and lend_unix.go (a watcher) carry them. inherit.go takes them over, and match.go finds
// the one that is asked for. policy.go asks whether a supervisor starts the server again: systemd itself, others
// through supervisor.go, openrc.go and supervisord.go. Package internal/supervisor recognizes their processes.
// retire_unix.go lets the old process of a hand-over finish its work, oom.go protects it, and exclusive_linux.go finds
// what its successor would lack. streams.go tells streams from downloads.
// attach.go and dropped.go feed the request counts, which package internal/traffic keeps.
package restart
