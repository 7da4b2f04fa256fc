package guard

// A SocketView tracks which sockets a process has open, using /proc.
type SocketView struct {
	Process string // its PID, or "self"

	at map[uint64]string // last known descriptor of each socket, by inode
}

// Closed returns the inodes of the given sockets that the process no longer has open. known is false if there is no
// /proc, the process is more privileged than this one (proc_pid_fd(5)), or it is exiting.
func (v *SocketView) Closed(inodes []uint64) (closed []uint64, known bool) { return v.closed(inodes) }
