package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/tracking"
)

// printEvent prints a line without disturbing the progress table.
func (d *demo) printEvent(mark, format string, args ...any) {
	line := mark + " " + fmt.Sprintf(format, args...)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.screen != nil {
		d.screen.printLine(line)
		return
	}
	fmt.Fprintln(d.Out, line)
}

// printRestart prints that the supervisor restarts n, if the demo shows a faulty release.
func (d *demo) printRestart(n *node, restarts int) {
	if breaks[d.broken].fault != faults.None && d.watch != nil {
		d.printEvent("↻", "ended     %s by itself; its supervisor starts it again (%d)", n.id, restarts)
	}
}

// story returns a step-by-step account of the observed rollback. It returns nil if there was none, or if a check
// failed.
func (d *demo) story() (steps []string) {
	s := &d.sum
	b := breaks[d.broken]
	m := s.member(s.FailedMember)
	if m == nil || b.fails == "" || slices.ContainsFunc(s.Findings, func(f finding) bool { return !f.Seen }) {
		return nil
	}
	step := func(format string, args ...any) { steps = append(steps, fmt.Sprintf(format, args...)) }
	others := []string{}
	for _, o := range s.Members {
		if o.ID != m.ID {
			others = append(others, o.ID)
		}
	}

	step("%s passed every check, but %s.", demoNew, b.fails)
	step("%s went first; %s stayed on %s.", m.ID, strings.Join(others, ", "), demoOld)
	if b.fault == faults.Errors {
		step("%s joined the cluster and reported ready, but its clients got errors.", demoNew)
		step("Canary analysis compared it with %s, and rolled it back.", demoOld)
	} else if b.fault == faults.WrongValues {
		step("%s joined the cluster and served, but its checksum differed from the others.", demoNew)
		step("It rolled back, and %s rebuilt the state from the log.", demoOld)
	} else if m.Restarts > 0 {
		step("%s exited %s, and the supervisor restarted it each time.", demoNew, times(m.Restarts))
		step("On the next start, the guard in upgrade.Boot rolled back to %s.", demoOld)
	} else {
		step("%s joined the cluster, but the leader %s did not accept it.", demoNew, s.LeaderBefore)
		step("After %s the guard rolled back to %s, in the same process.", ms(d.memberTimeout/2), demoOld)
	}
	if l := d.watch.line("member.put-back"); l != nil {
		step("%s reported: %q.", m.ID, l.Text)
	}
	step("The run failed after %s, before any other member had its turn.", s.Total)
	step("%s remembers the digest of %s and refuses it from now on.", m.ID, demoNew)
	return steps
}

func times(n int) string {
	switch n {
	case 1:
		return "once"
	case 2:
		return "twice"
	}
	return fmt.Sprintf("%d times", n)
}

// printStory prints the account of the rollback, and the operator's next steps.
func (d *demo) printStory() {
	fmt.Fprintln(d.Out, "\nWhat happened, step by step")
	for i, text := range d.sum.Story {
		d.Wrap(fmt.Sprintf("  %d  ", i+1), text)
	}
	fmt.Fprintln(d.Out, "\nWhat an operator does next")
	for _, next := range [][2]string{
		{"upgrade unstage", "remove the archive"},
		{"upgrade FILE", "install a fixed release"},
		{"upgrade retry --skip-check failed-before", "or retry this one"},
	} {
		fmt.Fprintf(d.Out, "  %-51s%s\n", product+" "+next[0], next[1])
	}
}

// line returns the first transcript line of type typ, or nil if there is none.
func (w *observer) line(typ string) *tracking.Line {
	w.mu.Lock()
	defer w.mu.Unlock()
	if i := slices.IndexFunc(w.lines, func(l tracking.Line) bool { return l.Type == typ }); i >= 0 {
		return &w.lines[i]
	}
	return nil
}
