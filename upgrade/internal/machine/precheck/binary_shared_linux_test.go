package precheck

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// Servers that run the same binary detect each other until one releases its lock, which an exec also does. A subcommand
// of that binary does not count.
func TestServersOfOneFile(t *testing.T) {
	prereqNeedsTool(t, "sh")
	path := filepath.Join(prereqOpenDir(t), "provd")
	prereqCopySelf(t, path)
	p := healthyMachine(t)
	p.Program = prereqBinaryAt(t, path)
	var err error
	p.Lock, err = sysinfo.Hold(p.Program)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Lock.Close()
	if c := checkOf(t, p, "binary-shared"); c.Result != api.Pass {
		t.Errorf("alone: %+v", c)
	}

	cmd := prereqChild(t, prereqsElsewhere{Path: path, Self: true, Hold: true, Replace: true})
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { in.Close(); cmd.Wait() }()
	lines := bufio.NewReader(out)
	waitFor := func(word string) {
		t.Helper()
		for {
			line, err := lines.ReadString('\n')
			if strings.Contains(line, word) {
				return
			}
			if err != nil {
				t.Fatalf("waiting for %s: %v", word, err)
			}
		}
	}
	waitFor("HOLDING")
	c := checkOf(t, p, "binary-shared")
	if c.Result != api.Fail || !strings.Contains(c.Seen, fmt.Sprintf("process %d", cmd.Process.Pid)) ||
		!strings.HasSuffix(c.Fix.Command, fmt.Sprintf("-p %d", cmd.Process.Pid)) {
		t.Errorf("with a second server: %+v", c)
	}
	io.WriteString(in, "go\n")
	waitFor("REPLACED")
	if c := checkOf(t, p, "binary-shared"); c.Result != api.Pass {
		t.Errorf("after its exec: %+v", c)
	}

	// A process that runs the binary without a lock does not count.
	command := exec.Command(path, "-test.run=^TestPrereqsElsewhere$")
	command.Env = append(os.Environ(), prereqsElsewhereKey+"=")
	command.SysProcAttr = &syscall.SysProcAttr{Ptrace: true} // it stops right after its exec
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { command.Process.Kill(); command.Wait() }()
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(command.Process.Pid, &status, 0, nil); err != nil || !status.Stopped() {
		t.Fatalf("%v, %v", status, err)
	}
	if c := checkOf(t, p, "binary-shared"); c.Result != api.Pass {
		t.Errorf("with a command: %+v", c)
	}
}

func TestOthersRunningExcludesSelf(t *testing.T) {
	p, err := binfile.Find()
	if err != nil {
		t.Fatal(err)
	}
	lock, err := sysinfo.Hold(p)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	servers, others, err := sysinfo.OthersRunning(p.Info)
	if err != nil || slices.Contains(servers, os.Getpid()) || slices.Contains(others, os.Getpid()) {
		t.Errorf("%v, %v, %v", servers, others, err)
	}
	// HoldsLock finds this process's lock.
	if !sysinfo.HoldsLock(os.Getpid(), p.Info.Sys().(*syscall.Stat_t).Ino) || sysinfo.HoldsLock(os.Getpid(), 1) {
		t.Error("the own lock is not seen, or another is")
	}
}

func TestHoldReplacedBinary(t *testing.T) {
	p := healthyMachine(t)
	if err := os.Rename(p.Program.Path, p.Program.Path+".old"); err != nil {
		t.Fatal(err)
	}
	prereqWrite(t, p.Program.Path, "another")
	if _, err := sysinfo.Hold(p.Program); err == nil {
		t.Error("locked a file that does not run")
	}
}
