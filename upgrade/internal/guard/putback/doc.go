// Package putback is what an operator does at the machine itself when a server hangs or
// crashes, on trial or after it was accepted: it ends that server from outside, puts a kept
// program back, and sees to it that somebody starts that.
//
// Start reading at Look, then Plan.Do, which has the steps. trial.go and accepted.go say for
// each kind of program whether it can be put back, and change the files. process_linux.go has
// what the kernel says of the processes.
package putback
