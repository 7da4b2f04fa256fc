package restart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/children"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// A restart never signals a child process, but can still end one. A child whose pipe to the server is closed gets
// SIGPIPE at its next write, which may be much later, so that is predicted. Signals that the kernel sends at the exec,
// for Pdeathsig or a closed terminal, are observed by the new binary.

// childWarnings describes what a restart would do to the application's child processes, unless KeepChildren is set.
func (s *Sockets) childWarnings(ctx context.Context) (list []error) {
	if s.config().KeepChildren {
		return nil
	}

	running := lastingChildren(ctx)
	piped := s.withPipes(running)
	if len(piped) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s to the server (%s): the restart closes such pipes, which normally kills the child",
				humanize.Count(len(piped), "child process has a pipe", "child processes have pipes"), nameChildren(piped)),
			text: "The application should put the restart off with its Busy hook while such jobs run, " +
				"stop them in Stop, or give them files instead of pipes.",
		})
	}

	others := slices.DeleteFunc(running, func(c children.Child) bool { return slices.Contains(piped, c) })
	if len(others) > 0 {
		list = append(list, fixable{
			error: errors.New(humanize.Count(len(others), "child process is", "child processes are") +
				" running (" + nameChildren(others) + "): a child that Stop does not end outlives the restart, " +
				"unless it has a Pdeathsig or a terminal of the server, and may then run twice"),
			text: "The application should stop such children in Stop, or set KeepChildren " +
				"if they are meant to stay. Children started by requests exit on their own.",
		})
	}
	return list
}

// lastingChildren returns the application's child processes that are still running after minLifetime.
func lastingChildren(ctx context.Context) []children.Child {
	first := startup.Children()
	if len(first) == 0 || sleepContext(ctx, minLifetime) != nil {
		return nil
	}
	return slices.DeleteFunc(startup.Children(), func(c children.Child) bool { return !slices.Contains(first, c) })
}

func nameChildren(list []children.Child) string { return joinFirst(list, children.Child.String) }

// describeClosedPipes describes the loss of their pipes for the children in piped, or returns "" if there are none.
func describeClosedPipes(piped []children.Child) string {
	if len(piped) == 0 {
		return ""
	}
	return fmt.Sprintf("closed the pipes of %s: %s",
		humanize.Count(len(piped), "child process", "child processes"), nameChildren(piped))
}

// noteChildren adds this process's children to p, right before an exec.
func (s *Sockets) noteChildren(p *predecessor) {
	all := children.List()
	for _, c := range all {
		p.Children = append(p.Children, c.PID)
	}

	running := startup.OfApplication(all)
	piped := s.withPipes(running)
	p.ClosedPipes = describeClosedPipes(piped)
	for _, c := range running {
		if !slices.Contains(piped, c) {
			p.Running = append(p.Running, c.PID)
		}
	}
}

// killedChildren collects the inherited children that a signal has killed at the exec.
type killedChildren struct {
	mu   sync.Mutex
	list []children.Child
}

// reapChildren reaps the children that this binary has inherited from p, and notes those that the exec has killed.
func (s *Sockets) reapChildren(p predecessor) {
	names := map[int]string{}
	if len(p.Running) > 0 {
		for _, c := range children.List() {
			names[c.PID] = c.Name
		}
	}

	for _, pid := range p.Children {
		children.Reap(pid, func() {
			if !slices.Contains(p.Running, pid) {
				return
			}
			s.killed.mu.Lock()
			defer s.killed.mu.Unlock()
			s.killed.list = append(s.killed.list, children.Child{PID: pid, Name: names[pid]})
		})
	}
}

// cutChildren implements socketcontrol.Control.CutChildren: it describes the child processes that the exec of this
// binary has cut off, or returns "". Call it soon after the start.
func (s *Sockets) cutChildren() string {
	s.mu.Lock()
	previous := s.last
	s.mu.Unlock()

	var parts []string
	if previous.ClosedPipes != "" {
		parts = append(parts, previous.ClosedPipes)
	}

	// reapChildren adds children to s.killed as they exit, and a child needs a moment to act on its signal.
	if len(previous.Running) > 0 {
		time.Sleep(minLifetime - time.Since(s.epoch))
	}

	s.killed.mu.Lock()
	defer s.killed.mu.Unlock()
	if killed := s.killed.list; len(killed) > 0 {
		parts = append(parts, fmt.Sprintf("killed %s: %s",
			humanize.Count(len(killed), "child process", "child processes"), nameChildren(killed)))
	}
	if len(parts) == 0 {
		return ""
	}
	return "the restart " + strings.Join(parts, ", and ")
}
