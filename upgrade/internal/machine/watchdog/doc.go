// Package watchdog is the process that watches a server which nobody starts again, such as one started from a shell or
// with nohup. The guard cannot help there: a new binary that crashed at its first start would stay down. So a process
// of the old program stays until the new one is accepted. If that dies or hangs, the watchdog rolls back and becomes
// the previous binary. Logs and docs call it the watchdog.
//
// It is started if no supervisor is seen and the restart is an exec. A supervisor whose policy cannot be read gets a
// warning and no watchdog, since there could be two servers. If somebody kills the watchdog, the guard still works.
// Supervisors are recognized by the table of processes, and by their variables only where those cannot have come
// through a terminal: see package internal/supervisor.
//
// # How it watches
//
//   - It is a child of the process that it watches, before and after the exec. It is told everything before the exec,
//     and reads no configuration.
//   - It holds the previous binary by its inode, not by a name.
//   - It becomes only the program at the path of its own file. That file may give more rights than the user has who
//     starts a watchdog, and no other program may get them.
//   - One socket tells it how far the server is (guard.Message). That stays open through the exec, and is closed to
//     children of the server.
//   - Only the kernel says that the process has died. The end of the socket says nothing: a child may still hold it,
//     or a program that does not know it may have closed it.
//
// # What it does
//
// It goes by the table of package journal, as for a binary that has no starts left. It looks there when the process
// has died, and before it kills a process whose time is up:
//
//	the table says      the process has died                 its time is up
//	put back            rolls back, becomes the old binary   kills the process, and does the same
//	serve, and tell     becomes the old binary               ends: the old binary is being started
//	serve, no way back  becomes the new binary once more     ends: the new binary serves as well as it can
//	serve               ends: the binary was accepted        ends
//
// If the process died before the rename, the table says "serve" too, and the watchdog becomes the old binary.
//
// The watchdog and the guard never act at the same time. The guard rolls back in its own process, and the watchdog
// changes the journal only when that process is dead.
//
//   - It gives a live process more time than that gives itself: a quarter of ConfirmTimeout, from 5 s to 1 min.
//   - It adds a minute once the process says that it rolls back. If it dies in the middle, the watchdog goes on.
//   - If the watchdog dies while it rolls back, the next start goes on.
//
// A death on request does not count. AskedToEnd says so on the socket, and the kernel says if SIGTERM, SIGINT or SIGHUP
// has killed the server; before Linux 6.15, only until its parent has reaped it. Ctrl-C and a closed terminal also
// reach the watchdog, which stays in the process group. Such a signal only explains an exit that follows it: see
// docs/recovery.md.
//
// # In the bake time
//
// The accepted binary starts a watchdog of its own, since that of the trial may be of an earlier version. This one ends
// when the journal says that the bake time, or the watch of a run, is over. If the server dies, it counts the crash and
// becomes the server, or the previous binary if that was one crash too many. It kills a server that has announced
// heartbeats, and then sends none for ConfirmTimeout.
//
// The application's own exec closes the link, and leaves the watchdog with the ports. The next start in that process
// therefore kills it before anything listens, and starts another one from Run.
//
// # Sockets
//
// The watchdog keeps the standard files of the server, and copies of its listeners and packet connections. It reads
// from none. So when the new binary dies, clients and datagrams wait in the kernel, and none is refused. It gets the
// copies after Stop, right before the exec; what the application has closed before Stop is not among them. Locks stay
// with the server alone.
//
// Nobody else can listen where the watchdog has a socket. So it closes
//
//   - each socket that the new program has closed. That program tells it, because another process may not see what a
//     program with capabilities has open. An earlier version does not tell, and the watchdog looks into /proc. If
//     neither shows it, all are closed at Boot;
//   - all sockets before a server ends that was asked to: AskedToEnd returns when the watchdog has ended. Between
//     Probe and Boot there may be no signal handler yet, so there Probe tells the watchdog;
//   - all sockets when the new binary is accepted, or its bake time is over.
//
// # Files
//
// Start reading at [Start], by which a server has itself watched, and at [Run], the main function of the watchdog.
// loop_unix.go has what it waits for, act_unix.go and bake_unix.go what it does, signals_unix.go whether the server was
// asked to stop, and sockets_unix.go the sockets. The server's end of the link is in package guard.
package watchdog
