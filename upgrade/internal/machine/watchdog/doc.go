// Package watchdog implements the process that monitors a server without a supervisor, such as one started from a shell
// or with nohup. Package guard cannot help there, since a new binary that crashes at its first start would stay down.
// So a process of the old binary runs during the trial. If the server dies or hangs, the watchdog rolls back and
// execs the previous binary.
//
// A watchdog is started if no supervisor is detected and the restart is an exec. A supervisor whose policy cannot be
// read causes a warning and no watchdog, since both might start a server. If the watchdog is killed, the guard still
// works. Supervisors are detected from the process table, and from environment variables only if those cannot have been
// inherited through a terminal; see package internal/supervisor.
//
// # Monitoring
//
//   - The watchdog is a child of the server, before and after the exec. It receives its settings before the exec, and
//     reads no configuration.
//   - It holds the previous binary by its inode, not by a name.
//   - It execs only the path of its own binary. That file may grant privileges that the user who starts a watchdog
//     lacks, and no other binary may get them.
//   - The server reports its progress over one socket (guard.Message), which stays open across the exec and is not
//     inherited by the server's children.
//   - Only the kernel is trusted to report the server's death. The socket is no evidence: a child may still hold it, or
//     a binary that does not know about it may have closed it.
//
// # Actions
//
// The watchdog follows the decision table of package journal, as for a binary that has no starts left. It consults the
// table after the server has died, and before killing a server that has timed out:
//
//	table entry         the server has died                  the server has timed out
//	roll back           rolls back, execs the old binary     kills the server, and does the same
//	serve, rolled back  execs the old binary                 exits: the old binary is being started
//	serve, stuck        execs the new binary once more       exits: the new binary keeps running
//	serve               exits: the binary was accepted       exits
//
// If the server died before the rename, the entry is also "serve", and the watchdog execs the old binary. If it died
// between the rename and the exec, as in a deferred os.Exit, the new binary has not failed. It starts under a new watchdog.
//
// Before a rollback, a binary gets one second start, under a new watchdog, if its exit may not have been a fault: the
// status is 0 or unknown, or a PID file names the server, which may have taken itself for another one.
//
// A restart without an upgrade has a watchdog too ([Config.Restart]), which execs the binary once more if it dies. That
// watchdog, like the trial's after a rollback, stays until the application calls Run.
//
// The watchdog and the guard never act at the same time. The guard rolls back in its own process, and the watchdog
// changes the journal only when that process is dead.
//
//   - The watchdog's deadline is later than the guard's by a quarter of ConfirmTimeout, from 5 s to 1 min.
//   - It allows a minute once the server reports that it is rolling back, and finishes the rollback if the server dies.
//   - If the watchdog dies during a rollback, the next start finishes it.
//
// A requested stop is no failure. AskedToEnd reports it on the socket, and SIGTERM and SIGINT mark the trace file
// (package crashlog). The kernel reports death by these signals or SIGHUP; before Linux 6.15, only until the server is
// reaped. Ctrl-C and a closed terminal also reach the watchdog, which stays in the process group. Such a signal explains
// only an exit that follows within these times:
//
//	exit                                         after SIGINT or SIGTERM  after SIGHUP
//	status 0 or 129                              10 min                   10 min
//	another or an unknown status                 10 min                   2 s
//	SIGKILL                                      10 min                   always a crash
//	a panic (status 2), or another fatal signal  2 s                      always a crash
//
// # In the observation
//
// The accepted binary starts its own watchdog, since the trial's is a process of the previous binary. This watchdog
// exits when the journal shows that the observation is over. If the server crashes, it counts that and execs the
// installed binary, after a rollback if one is due. Outside a bake time, a clean exit is no crash. The watchdog kills a
// server that has announced heartbeats and then sends none for ConfirmTimeout.
//
// The binary that such a rollback restores is on trial, under a new watchdog. If it dies twice or hangs, that watchdog
// returns to the accepted binary.
//
// If something else restarts the server, the watchdog is only a witness ([Config.Witness]). It holds no sockets, and
// notes the exit for the next start (package crashlog), which could not otherwise tell a kill from exit status 0.
//
// The last voter also has a watchdog while journal.Escape is armed. After a crash in Apply, that watchdog restarts the
// server, which then installs its prepared binary.
//
// If the application itself calls exec, the link closes while the watchdog still holds the ports. The next start in
// that process therefore kills it before anything listens, and starts another one from Run.
//
// # Sockets
//
// The watchdog holds the server's standard streams, and copies of its listeners and packet connections, but reads from
// none. When the new binary dies, clients and datagrams therefore wait in the kernel instead of being refused. The
// copies are sent after Stop, before the deferred calls of main and the exec. They omit sockets that the application
// closed before Stop. Locks are not shared.
//
// A socket held by the watchdog keeps its address in use, so the watchdog closes
//
//   - each socket that the new binary has closed. That binary reports them, because another process may be unable to
//     inspect one with capabilities. Before its Boot, the watchdog reads /proc. If neither works, all
//     sockets are closed at Boot;
//   - each socket that a restarted or restored binary has not inherited, before its Boot returns;
//   - all sockets before a requested stop: AskedToEnd returns only when the watchdog has exited. Between Probe and Boot
//     there may be no signal handler yet, so Probe notifies the watchdog;
//   - all sockets when the new binary is accepted, or its observation is over.
//
// # Files
//
// Start reading at [Start], with which a server starts its watchdog, and at entry_unix.go, where that process takes
// over. detect_exit_unix.go has the event loop, and restart_or_roll_back_unix.go, retry_unclear_exit_unix.go,
// after_acceptance_unix.go and restored_trial_unix.go the actions. describe_exit_unix.go words the reason.
// signals_unix.go decides whether a stop was requested, sockets_unix.go holds the sockets, and pidfile_unix.go allows
// for the server's PID file. The server's end of the link is in package guard.
package watchdog
