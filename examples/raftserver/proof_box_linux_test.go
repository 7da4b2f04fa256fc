package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/procstat"
)

// A box is a member with a supervisor that the test controls. If the test stops the process, it stays down until the
// test starts it. An unexpected exit is a problem, unless the fleet is supervised: then it restarts after a pause.
type box struct {
	*node
	f       *fleet
	version int             // the version that it must run
	allowed map[string]bool // digests that the installed binary may have
	pid     int             // 0 while the test keeps it stopped
	frozen  bool
	fault   time.Time // when the test last disturbed it; zero once it serves again
	starts  int       // number of restarts by the supervisor
}

// restartPause is the supervisor's delay before a restart.
const restartPause = 100 * time.Millisecond

func (b *box) start() {
	b.f.t.Helper()
	p, err := b.launch()
	if err != nil {
		b.f.t.Fatal(err)
	}
	b.f.mu.Lock()
	b.process, b.pid, b.fault, b.frozen = p, p.PID, time.Now(), false
	b.f.mu.Unlock()
	go b.supervise(p)
}

func (b *box) launch() (*show.Process, error) {
	cmd := exec.Command(b.binary, b.args...)
	cmd.Dir = b.dir
	cmd.Env = append(os.Environ(), b.f.env...)
	return show.Start(cmd, filepath.Join(b.dir, product+".log"))
}

func (b *box) supervise(p *show.Process) {
	for {
		<-p.Ended
		if !b.wanted(p) {
			return
		}
		if !b.f.supervised {
			b.f.problem("%s ended by itself; its log:\n%s", b.id, p.LastLog())
			return
		}
		b.f.logf("%s has ended", b.id)
		if b.f.watched {
			b.follow(p)
			return
		}
		time.Sleep(restartPause)
		b.f.mu.Lock()
		if b.process != p || b.pid == 0 {
			b.f.mu.Unlock()
			return // the test has taken control
		}
		next, err := b.launch()
		if err == nil {
			b.process, b.pid, b.starts = next, next.PID, b.starts+1
			p = next
		}
		b.f.mu.Unlock()
		if err != nil {
			b.f.problem("start %s: %v", b.id, err)
			return
		}
	}
}

// wanted reports whether p is still meant to run.
func (b *box) wanted(p *show.Process) bool {
	b.f.mu.Lock()
	defer b.f.mu.Unlock()
	return b.process == p && b.pid == p.PID
}

// runs returns the member's PID, or 0 while the test keeps it stopped.
func (b *box) runs() (pid int) {
	b.f.mu.Lock()
	defer b.f.mu.Unlock()
	return b.pid
}

// crash kills the process, and leaves the restart to the supervisor.
func (b *box) crash() {
	b.f.logf("crash %s", b.id)
	if err := syscall.Kill(b.runs(), syscall.SIGKILL); err != nil {
		b.f.t.Fatal(err)
	}
}

// bringUp starts the member if the test has stopped it, and waits until it serves.
func (b *box) bringUp() {
	b.f.t.Helper()
	if b.runs() == 0 {
		b.start()
	}
	b.answers()
	b.f.mu.Lock()
	b.fault = time.Time{}
	b.f.mu.Unlock()
	b.f.logf("%s serves again", b.id)
}

// answers waits until the member serves.
func (b *box) answers() {
	b.f.t.Helper()
	ctx, cancel := context.WithTimeout(b.f.t.Context(), waitLimit)
	defer cancel()
	for {
		b.f.mu.Lock()
		p := b.process
		b.f.mu.Unlock()
		err := p.Await(ctx, waitLimit, func(ctx context.Context) error {
			_, err := b.values(ctx, "none")
			return err
		})
		if err == nil {
			return
		}
		if !b.f.supervised || ctx.Err() != nil {
			b.f.t.Fatalf("%s: %v\n%s", b.id, err, b.f.story())
		}
		time.Sleep(restartPause / 10) // it has exited, and the supervisor is restarting it
	}
}

// takeDown stops the process by calling how, and keeps it down.
func (b *box) takeDown(how func(*show.Process)) {
	b.f.mu.Lock()
	b.pid, b.fault = 0, time.Now()
	p := b.process
	b.f.mu.Unlock()
	how(p)
}

func (b *box) kill() { b.f.logf("kill %s", b.id); b.takeDown((*show.Process).Kill) }
func (b *box) stop() { b.f.logf("stop %s", b.id); b.takeDown((*show.Process).Stop) }

func (b *box) freeze() {
	b.f.logf("freeze %s", b.id)
	b.f.mu.Lock()
	b.frozen, b.fault = true, time.Now()
	pid := b.pid
	b.f.mu.Unlock()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		b.f.t.Fatal(err)
	}
	for limit := time.Now().Add(waitLimit); ; time.Sleep(time.Millisecond) {
		if procstat.Of(pid).State == "T" {
			return
		}
		if time.Now().After(limit) {
			b.f.t.Fatalf("%s does not stand still: %+v", b.id, procstat.Of(pid))
		}
	}
}

func (b *box) thaw() {
	b.f.logf("thaw %s", b.id)
	b.f.mu.Lock()
	b.frozen = false
	pid := b.pid
	b.f.mu.Unlock()
	syscall.Kill(pid, syscall.SIGCONT)
}
