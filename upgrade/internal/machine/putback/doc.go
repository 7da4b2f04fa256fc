// Package putback is the manual rollback of one machine, the command put-back. It ends a server that hangs or crashes
// from outside, puts a kept binary in place, and sees to it that somebody starts that.
//
// # A second writer of the journal
//
// The command writes the journal while the server still lives.
//
//   - So it first stops the server with SIGSTOP. It kills it only when the previous binary is in place, because a
//     supervisor starts the server again within milliseconds. If the files cannot be changed, the server goes on.
//   - It continues a stopped watchdog or old process, which has to start the previous binary.
//   - It does not ask the server to end: a watchdog and some supervisors would then start nothing.
//   - It writes the phase "returning", which every earlier version knows.
//   - As root it becomes the user of the server, so that the journal stays that user's.
//   - A supervisor may start the server at any moment. So the command holds a lock at which every start waits before
//     it reads the journal, and kills what was started from the removed file meanwhile. Earlier versions do not wait;
//     they are only killed.
//
// # A binary that was accepted
//
// The command replaces that too, because a rollback of the cluster needs a server that answers.
//
//   - It refuses while the server answers, since a rollback drains clients and minds the quorum. Each endpoint is
//     asked for itself, and only an answer from this machine and this binary counts. A server that listens but could
//     not be asked is not taken to hang. Package upgradecmd does the asking. An answer that reports a stalled engine
//     counts as none.
//   - It refuses after NoWayBack and after a commit. A member that was down may not know of the commit, so the others
//     are asked.
//   - The journal then reads like a rollback whose target has failed. So every released program can finish it: the two
//     binaries change places, and the one that comes back is told (Started.PutBackFrom).
//   - The removed binary is remembered as failed. Its file is kept, but is not reported as a rollback target.
//     Otherwise a rollback of the cluster would go to it, and a second put-back would undo the first. --to reaches it.
//   - The record is not touched. A run that has finished gives no turn, so it upgrades nobody again.
//
// # Files
//
// Start reading at [Look], then [Plan.Do], which has the steps. trial.go and accepted.go say for each kind of binary
// whether it can be replaced, and change the files. data.go restores the copy of the data. process_linux.go has what
// the kernel says of the processes.
package putback
