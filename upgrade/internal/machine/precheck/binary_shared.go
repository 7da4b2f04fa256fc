package precheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// binaryShared checks that no other server has locked the same binary. Processes that run it without a lock are
// subcommands, and do not count.
func (p Machine) binaryShared(context.Context) finding {
	if p.Lock == nil {
		return notRun("the binary is not locked: the server is not running, or its file system does not support locks")
	}

	shared, err := p.Lock.Shared()
	if err != nil {
		return notRun("%v", err)
	}
	if !shared {
		return passes("no other server has locked it")
	}

	// Listing the machine's processes is costly, so the check looks for the other server only now.
	seen := p.Program.Path + " is locked by another server"
	command := sysinfo.ShellLine("sudo", "fuser", "-v", p.Program.Path)
	if servers, _, _ := sysinfo.OthersRunning(p.Program.Info); len(servers) > 0 {
		seen += ": process " + pids(servers)
		command = sysinfo.ShellLine("ps", "-o", "pid,user,lstart,args", "-p", strings.ReplaceAll(pids(servers), " ", ""))
	}
	return fails("Another server runs from the same file.", seen,
		"Give each server a copy of the binary in a directory of its own, or stop the other one.", command)
}

// pids formats process IDs as a comma-separated list.
func pids(all []int) string {
	var s []string
	for _, n := range all {
		s = append(s, fmt.Sprint(n))
	}
	return strings.Join(s, ", ")
}
