// Package restart replaces the binary of a running server without its clients noticing. It can be used without the rest
// of the library.
//
// When the server starts:
//
//	sockets, err := restart.New(restart.Config{AcceptWhenReady: true})
//	l, err := sockets.Listen(ctx, "tcp", ":8080") // in place of net.Listen
//	err = sockets.Attach(server)                  // an *http.Server, before Serve
//	go server.Serve(l)
//	sockets.Ready() // clients are accepted from here on
//
// To restart it with the binary at path:
//
//	undo, err := sockets.Drain(ctx)         // no request is in flight after this
//	closeStores()
//	err = sockets.Exec().Restart(ctx, path) // returns only if it failed
//	undo()                                  // then the server resumes serving
//
// There are several ways to restart, each a [Method]:
//
//   - [Sockets.Exec] executes the new binary in the same process.
//   - [Sockets.HandOver] starts a new process beside the old one, which finishes its work.
//   - [Exit] exits, so that a supervisor starts the server again.
//   - [Command] runs an external command that restarts the server.
//
// # The order of calls
//
// At startup:
//
//  1. [New], before anything starts children or changes the working directory.
//  2. [Sockets.Listen], [Sockets.ListenPacket] or [Sockets.File] for everything that must stay open.
//  3. [Sockets.Attach] for each http.Server, before Serve, and [Sockets.AttachStop] for other servers.
//  4. [Sockets.Ready] when the server can serve. With [Config.AcceptWhenReady], no client is accepted earlier. Set it
//     in every application that calls Ready.
//
// To restart, call [Sockets.Drain], stop stores and workers, and call [Method.Restart]. If that returns an error, call
// undo. If stopping is slow or closes sockets, call [Method.KeepSockets] first, which cannot be undone. If
// [Method.Overlaps] is true, call only Restart, which drains and stops the server itself.
//
// All of these steps are optional. Exec also works without sockets, but clients are then refused until the new binary
// listens.
//
// # Accepting when ready
//
// With AcceptWhenReady, a binary that fails before Ready loses no request, after an exec or a hand-over. The
// application must call Ready itself: the health check upgrade.Config.Ready cannot open the port, because it queries
// the server through that port. The setting applies to every start, so an application that queries its own port too
// early finds out at its first start, and not during an upgrade.
//
// All waiting clients arrive at once. For the first 50 ms, accepted connections take priority over accepting more, so
// that the first responses do not wait for every client's TLS handshake.
//
// # Guarantees
//
//   - A connection that has reached the kernel's accept queue is neither refused nor reset. It waits. The queue must be
//     long enough: the backlog has to exceed connections per second times the length of the pause.
//   - A request that has reached a handler is answered in full by the same binary, or listed in the error of a Drain
//     that was undone. Only the upgrade engine and the settings of [Config] have a drain abort one.
//   - Between Drain and its undo, or the exec, no handler starts. Incoming data stays in the kernel.
//   - If a drain is undone or an exec fails, nothing is lost.
//
// So no request fails over HTTP/1.1, plain or TLS, on a new or a keep-alive connection, GET or POST. The same holds for
// HTTP/2, for clients that obey GOAWAY and can send their bodies twice (in Go: Request.GetBody).
//
// There is one exception. After accepting has paused, the drain freezes (stops reading from) each connection whose
// client has been silent for [Config.Quiet]. A request that arrives there after the drain is lost at the exec, unless
// KeepSockets has closed the connection first. The drain does not count it as silence if the server is slow in a TLS
// handshake, or reads late.
//
// A restart uses only documented behaviour of net/http, with one exception: a Connection: close header becomes GOAWAY
// in HTTP/2 (golang/go#20977). Without that the drain would wait for a busy HTTP/2 connection, and be undone.
//
// # Counting requests
//
// For canary analysis, Sockets counts the requests of attached servers by route and result, and those that are reported
// with [Sockets.Request]. [Method.Traffic] passes the counts to the upgrade engine. Health checks and the library's own
// API are not counted.
//
// Handlers get a wrapper with the methods of the real ResponseWriter, and Unwrap. It costs one allocation per request,
// and a GET also gets a context that a drain can cancel. sendfile, hijacking, streams, trailers, panics and
// http.MaxBytesReader work as without it. The log line of net/http about a superfluous WriteHeader call names the
// wrapper instead of the handler.
//
// # Effects on clients
//
// A [Report] describes how a restart affected clients. The new binary reads it with [Sockets.Last].
//
//   - Paused: clients wait while the last requests finish and the new binary starts. That takes at most DrainBound plus
//     Quiet plus the startup time. With AcceptWhenReady, startup lasts until Ready.
//   - Retired: idle connections are closed when the drain ends. A request that a client sends within that round
//     trip is lost. Quiet makes that rare. An HTTP/2 connection counts here even if its client sends more after GOAWAY,
//     which tells the client to retry.
//   - Cut: requests that were in flight at the exec, even if only a part of them had arrived. This happens only in a
//     rollback, with CutRequests, or to requests that outlast DrainBound:
//     with CloseAfter, or over golang.org/x/net/http2/h2c.
//   - Hijacked: WebSockets, and connections of unattached servers, are the application's responsibility. They are
//     closed at the exec, or after [Config.CloseAfter]. [Sockets.Draining] notifies the application of the restart.
//
// Datagrams that the application has already read, and anything else in its memory, are not counted. On Linux, Ready
// logs the datagrams that were dropped because the receive buffer was full.
//
// # Exec or hand-over
//
// This package cannot undo an exec once the new binary runs, so test the binary first.
//
// A hand-over pauses no client: the old process accepts until the new one does, and then keeps serving its existing
// clients. It can also take over again until the new process is confirmed. But two servers must be able to run at the
// same time, there must be memory for both, and the PID changes.
//
//   - If a store cannot be open twice ([HandOverConfig.Release]), clients wait from the end of the drain until the new
//     process is ready, as with an exec. Idle connections are closed at the beginning of that time.
//   - If the new process does not become ready, no request is lost. If it dies after that but before it is confirmed,
//     the connections that it has accepted are lost.
//
// # Requirements for the application
//
//   - Set ReadHeaderTimeout below DrainBound, and also WriteTimeout if responses can stall: a partial request counts as
//     a request.
//   - Leave IdleTimeout at 0, or set it longer than clients stay idle. Otherwise connections are closed with the same
//     race as at an exec, without any restart.
//   - End long polls and endless streams when Draining is closed, or set CloseAfter. A drain ends event streams itself.
//   - Never call Shutdown or SetKeepAlivesEnabled(false) of an http.Server in place of a drain. Both lose requests that
//     have been read or are still in the socket.
//   - Open files with close-on-exec, as package os does, and start children through packages os or syscall. Such
//     children cannot inherit a socket by accident.
//
// # Source files
//
//   - Draining: sockets.go has Config and its defaults, and drain_clients.go lets clients finish.
//     longlived_connections.go has the policy for clients that never do, and event_streams.go distinguishes streams
//     from downloads. attached_stops.go runs a server's own stop functions, and keep_during_stop.go preserves the
//     sockets that they close. drain_idle_connections.go closes idle connections, and drain_warnings.go predicts what
//     would block a drain. shutdown.go ends streams before the process exits.
//   - Slow requests: list_slow_requests.go finds them, with the measurements of transfer_progress.go.
//     wait_for_slow_requests.go selects those for which the upgrade engine waits, after the test in trial_pause.go.
//     abort_requests.go ends those that stay silent, and abandoned_handlers.go keeps their handlers from delaying a stop.
//   - Passing sockets: pass_sockets_unix.go lists the files for the next binary. exec_unix.go, successor_unix.go (for a
//     hand-over) and lend_to_watchdog_unix.go (for the watchdog) transfer them. inherit_sockets.go receives them, and
//     match_address.go finds the one that the application requests. socket_activation.go takes over those of a
//     service manager.
//   - Supervisors: systemd_restart_policy.go checks whether systemd restarts the server; supervisor_detection.go,
//     openrc.go and supervisord.go check the others. Package internal/supervisor recognizes their processes.
//   - Hand-overs: retire_unix.go lets the old process finish its work, oom.go protects it from the OOM killer, and
//     handover_warnings_linux.go finds the sockets and locks that its successor would lack. step_aside.go and
//     stand_by_unix.go keep the clients with the old process while the new one warms up or fails.
//     self_connection_unix.go finds a new process that needs its own port.
//   - Child processes: children.go finds those that a restart cuts off.
//   - The engine's access to all this: control.go.
//   - Counting: attach_http.go and dropped_connections.go feed the request counts, which package internal/traffic
//     keeps.
package restart
