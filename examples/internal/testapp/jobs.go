//go:build linux

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// addJobWorker takes one job at a time. The job NAME is the file NAME.job, and lasts while NAME.running exists.
func addJobWorker(self *daemon.Server) {
	fetching, stopFetching := context.WithCancel(context.Background())
	work := func() error {
		for ; fetching.Err() == nil; time.Sleep(10 * time.Millisecond) {
			jobs, _ := filepath.Glob("*.job")
			if len(jobs) == 0 {
				continue
			}
			name := strings.TrimSuffix(jobs[0], ".job")
			if os.Rename(jobs[0], name+".running") != nil {
				continue
			}

			done := self.Request("job")
			must(event("began " + name))
			awaitRemoval(name + ".running")
			done(event("finished " + name))
		}
		return nil
	}

	self.Add(work, func(context.Context) error {
		stopFetching()
		return event("stopped fetching")
	})
}

// startChild starts a child process with the name kind, which also says how it is tied to the server.
func startChild(kind string) {
	sleep, err := exec.LookPath("sleep")
	must(err)
	must(os.Symlink(sleep, kind))
	child := exec.Command("./"+kind, "600")
	child.Args[0] = "sleep" // for a program that has several names

	switch kind {
	case "piped":
		child.Stdout = new(strings.Builder)
	case "tied":
		child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	}

	// Pdeathsig is sent when the thread ends that has started the child. This one lasts until the exec.
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		started <- child.Start()
		child.Wait()
	}()
	must(<-started)
}
