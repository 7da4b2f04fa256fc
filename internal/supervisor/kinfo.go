//go:build freebsd || linux

package supervisor

import (
	"bytes"
	"encoding/binary"
)

// parseKinfo reads FreeBSD's struct kinfo_proc (sys/user.h), for which package unix has no type. The offsets are fixed
// by the ABI. This file is also built on Linux, so that its test can run there.
func parseKinfo(b []byte, arch string) process {
	var pidOffset, commOffset int // of ki_pid and ki_comm
	switch arch {
	case "386":
		pidOffset = 40
		commOffset = 367
	case "arm":
		pidOffset = 40
		commOffset = 383
	default:
		pidOffset = 72
		commOffset = 447
	}
	const commLen, noDevice = 20, -1
	if len(b) < commOffset+commLen {
		return process{}
	}

	// The 32-bit words from ki_pid on: pid, ppid, pgid, tpgid, sid, tsid, jobc, tdev.
	word := func(i int) int { return int(int32(binary.NativeEndian.Uint32(b[pidOffset+4*i:]))) }
	name, _, _ := bytes.Cut(b[commOffset:commOffset+commLen], []byte{0})
	p := process{
		name:     string(name),
		parent:   word(1),
		group:    word(2),
		session:  word(4),
		terminal: word(7) != noDevice,
	}
	if p.name == "daemon" {
		p.name = Daemon // only on FreeBSD does that name mean a supervisor, so it gets a distinct one
	}
	return p
}
