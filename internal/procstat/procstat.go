// Package procstat reads the status of a process from /proc/PID/stat, as proc_pid_stat(5) describes it for Linux.
package procstat

import (
	"os"
	"strconv"
	"strings"
)

// A Stat is the status of a process or thread. It is zero if the process is not visible, or there is no such file.
type Stat struct {
	Name  string // the name of the executable, cut to 15 bytes
	State string // one letter, such as "Z" for a zombie, "T" for stopped, or "t" for stopped by a debugger

	Parent, Group, Session int

	Terminal  int    // the device number of the controlling terminal, or 0
	Flags     int    // the PF_ flags of linux/sched.h
	StartTime string // in clock ticks since boot; tells apart processes that had the same PID
	ExitCode  int    // the wait status of a zombie; -1 on old kernels, and 0 if the reader may not trace it

	ChildFaults int // the minor page faults of all children that it has reaped

	EnvStart, EnvEnd uint64 // the addresses of the initial environment, or 0
}

// All returns the PIDs of all visible processes.
func All() []int {
	entries, _ := os.ReadDir("/proc")
	var pids []int
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Of returns the status of the process with the given PID.
func Of(pid int) Stat { return Read("/proc/" + strconv.Itoa(pid)) }

// Read returns the status of the process or thread whose directory is dir, such as /proc/self.
func Read(dir string) Stat {
	data, _ := os.ReadFile(dir + "/stat") // the process may exit at any time
	_, text, _ := strings.Cut(string(data), "(")
	end := strings.LastIndexByte(text, ')') // the name may contain spaces and parentheses

	// The indexes are the field numbers of the manual page, in which the state is the third.
	fields := make([]string, 53)
	found := copy(fields[3:], strings.Fields(text[end+1:]))
	if found == 0 || end < 0 {
		return Stat{}
	}

	number := func(field int) int {
		if n, err := strconv.ParseInt(fields[field], 10, 64); err == nil {
			return int(n)
		}
		return -1
	}
	envStart, _ := strconv.ParseUint(fields[50], 10, 64)
	envEnd, _ := strconv.ParseUint(fields[51], 10, 64)
	return Stat{
		Name:        text[:end],
		State:       fields[3],
		Parent:      number(4),
		Group:       number(5),
		Session:     number(6),
		Terminal:    number(7),
		Flags:       number(9),
		ChildFaults: number(11),
		StartTime:   fields[22],
		EnvStart:    envStart,
		EnvEnd:      envEnd,
		ExitCode:    number(52),
	}
}

// Exited reports whether the process has exited, or is not visible.
func (s Stat) Exited() bool { return s.State == "" || s.State == "Z" || s.State == "X" }
