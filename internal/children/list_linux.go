package children

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// List returns the children of this process. Those that /proc hides have the name "?".
func List() (list []Child) {
	for _, pid := range candidates() {
		n, _ := strconv.Atoi(pid)
		if s := procstat.Of(n); s.Parent == os.Getpid() {
			list = append(list, Child{PID: n, Name: s.Name, Ended: s.Exited()})
		} else if info := new(unix.Siginfo); unix.Waitid(unix.P_PID, n, info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == nil {
			list = append(list, Child{PID: n, Name: "?", Ended: info.Signo != 0})
		}
	}
	return list
}

// candidates returns the PIDs that /proc lists as children of this process, or all PIDs if the kernel has no such list.
func candidates() (pids []string) {
	threads, _ := filepath.Glob("/proc/self/task/*/children")
	for _, file := range threads {
		text, _ := os.ReadFile(file) // the thread may have ended
		pids = append(pids, strings.Fields(string(text))...)
	}
	if len(threads) == 0 { // the kernel was built without that file
		all, _ := filepath.Glob("/proc/[0-9]*")
		for _, dir := range all {
			pids = append(pids, filepath.Base(dir))
		}
	}
	return pids
}
