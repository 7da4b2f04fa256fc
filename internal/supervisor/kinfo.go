//go:build freebsd || linux

package supervisor

import (
	"bytes"
	"encoding/binary"
)

// parseKinfo reads FreeBSD's struct kinfo_proc (sys/user.h), for which package unix has no
// type. Its layout is a part of the ABI. It is built on Linux to be tested there.
func parseKinfo(b []byte, arch string) process {
	pid, comm := 72, 447 // offsets of ki_pid and ki_comm
	switch arch {
	case "386":
		pid = 40
		comm = 367
	case "arm":
		pid = 40
		comm = 383
	}
	const commLen, noDevice = 20, -1
	if len(b) < comm+commLen {
		return process{}
	}
	// The 32-bit words from ki_pid on: pid, ppid, pgid, tpgid, sid, tsid, jobc, tdev.
	word := func(i int) int { return int(int32(binary.NativeEndian.Uint32(b[pid+4*i:]))) }
	name, _, _ := bytes.Cut(b[comm:comm+commLen], []byte{0})
	p := process{name: string(name), parent: word(1), group: word(2), session: word(4), terminal: word(7) != noDevice}
	if p.name == "daemon" {
		p.name = Daemon
	}
	return p
}
