// Package pidfd waits for and inspects a process that is not a child of this one. It uses a Linux pidfd, a descriptor
// that keeps referring to the same process even if its PID is reused.
package pidfd
