package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// follow tracks the process that replaces p when a watchdog, rather than a supervisor, restarts the member. That
// process is not a child of the test.
func (b *box) follow(p *show.Process) {
	last := p.PID
	for b.has(p, last) {
		next := last
		if !isServer(last) {
			next = b.successor() // reads all of /proc
		}
		switch {
		case next == 0:
		case next != last:
			b.f.mu.Lock()
			if b.process == p && b.pid == last {
				b.pid, b.starts = next, b.starts+1
				last = next
			}
			b.f.mu.Unlock()
			b.f.logf("%s goes on as pid %d", b.id, next)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func (b *box) has(p *show.Process, pid int) bool {
	b.f.mu.Lock()
	defer b.f.mu.Unlock()
	return b.process == p && b.pid == pid
}

// successor returns the PID that serves as this member, or 0 if there is none.
func (b *box) successor() int {
	for _, pid := range b.processes() {
		if isServer(pid) {
			return pid
		}
	}
	return 0
}

func isServer(pid int) bool {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return err == nil && bytes.Contains(line, []byte("\x00serve\x00"))
}

// processes returns all processes that were started in this member's directory.
func (b *box) processes() (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, link := range all {
		if dir, err := os.Readlink(link); err == nil && dir == b.dir {
			if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(link))); err == nil {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// killProcesses kills this member's watchdog, or the server that it has become.
func (b *box) killProcesses() {
	for limit := time.Now().Add(waitLimit); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		processes := b.processes()
		if len(processes) == 0 {
			return
		}
		for _, pid := range processes {
			syscall.Kill(pid, syscall.SIGKILL) // it may already have exited
		}
	}
}
