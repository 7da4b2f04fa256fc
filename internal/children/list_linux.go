package children

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// List returns the children of this process, as far as /proc shows them.
func List() (list []Child) {
	for _, pid := range candidates() {
		stat, _ := os.ReadFile("/proc/" + pid + "/stat")
		i, j := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
		if i < 0 || j < i {
			continue // it is gone
		}
		f := strings.Fields(string(stat[j+1:])) // proc_pid_stat(5): state, parent
		if n, err := strconv.Atoi(pid); err == nil && len(f) > 1 && f[1] == strconv.Itoa(os.Getpid()) {
			list = append(list, Child{PID: n, Name: string(stat[i+1 : j]), Ended: f[0] == "Z" || f[0] == "X"})
		}
	}
	return list
}

// candidates are the PIDs that may be those of children.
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
