// Package putback implements the put-back command, the manual rollback of one machine. From outside, it stops a server
// that hangs or crashes, installs a kept binary, and makes sure that this binary is started.
//
// # A second writer of the journal
//
// The command writes the journal while the server is still alive.
//
//   - It first freezes the server with SIGSTOP. It kills it only when the previous binary is installed, because a
//     supervisor restarts the server within milliseconds. If the files cannot be changed, the server resumes.
//   - It resumes a stopped watchdog or old process, which has to start the previous binary.
//   - It does not ask the server to shut down, since a watchdog and some supervisors would then not restart it.
//   - It writes the phase "returning", which any kept binary knows.
//   - As root it switches to the server's user, so that this user still owns the journal. It returns to root only to
//     find and signal processes, since /proc closes one that has capabilities or forbids core dumps to its own user.
//   - A supervisor may start the server at any moment. The command therefore holds a lock that every start waits for
//     before reading the journal, and kills any process started from the removed binary meanwhile.
//
// # Accepted binaries
//
// The command also replaces an accepted binary, because a cluster rollback needs a responsive server.
//
//   - It refuses while the server responds, since an ordinary rollback drains clients and preserves quorum. Package
//     upgradecmd queries each endpoint separately, and only a response from this machine and this binary counts. A
//     server that listens but could not be queried is not assumed to hang. A response that reports a stalled engine
//     counts as none.
//   - It refuses after NoWayBack and after a commit. A member that was down may not know of the commit, so the others
//     are asked.
//   - The journal then looks like a rollback whose target has failed, which any kept binary can finish: the two
//     binaries are exchanged, and the restored one is notified (Started.PutBackFrom).
//   - The removed binary is recorded as failed. Its file is kept, but is not reported as a rollback target. Otherwise a
//     cluster rollback would return to it, and a second put-back would undo the first. --to can still select it.
//   - The record is not changed. A finished run grants no turns, so it does not upgrade this member again.
//
// # Files
//
// Start reading at [Look], then [Plan.Do], which has the steps. binary_on_trial.go and choose_kept_binary.go decide for
// each kind of binary whether it can be replaced. The former and replace_accepted_binary.go change the files.
// restore_data.go restores the copy of the data. find_kill_restart_server_linux.go finds and controls processes,
// freeze_server.go suspends the server meanwhile, detect_supervisor_linux.go determines what will restart it, and
// drop_root_linux.go switches to its user.
package putback
