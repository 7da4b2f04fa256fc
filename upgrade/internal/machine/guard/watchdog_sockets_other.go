//go:build !linux

package guard

// closed returns false for "unknown", because finding the sockets that a process has closed needs Linux's /proc.
func (v *SocketView) closed([]uint64) ([]uint64, bool) { return nil, false }
