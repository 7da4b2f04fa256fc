package guard

// A SocketView is what shows of the sockets that a process has open.
type SocketView struct {
	Process string // its PID, or "self"

	at map[uint64]string // descriptor of a socket when it was seen last, by inode
}

// Closed returns those of the sockets with these inodes that the process has not
// open. known is false where that does not show: where there is no /proc, or the
// process has rights that this one has not (proc_pid_fd(5)), or is ending.
func (v *SocketView) Closed(inodes []uint64) (closed []uint64, known bool) { return v.closed(inodes) }
