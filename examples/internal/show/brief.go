package show

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// width is the number of columns of a standard terminal.
const width = 80

// Wrap prints text after prefix, wrapped to the width of a standard terminal with a hanging indent.
func (s *Scene) Wrap(prefix, text string) {
	fmt.Fprintln(s.Out, strings.Join(wrap(prefix, text, width), "\n"))
}

func wrap(prefix, text string, width int) (lines []string) {
	line, indent := prefix, strings.Repeat(" ", utf8.RuneCountInString(prefix))
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line+" "+word) > width:
			lines = append(lines, line)
			line = indent + word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}

// Quiet is like Command, but shows the command's output only if the command fails or warns.
func (s *Scene) Quiet(ctx context.Context, args ...string) error {
	out, err := s.capture(ctx, args...)
	if err != nil || bytes.Contains(out, []byte("warning")) { // some warnings go to stdout
		s.Out.Write(out)
	}
	return err
}

// capture prints a command line, runs the command and returns its stdout. Stderr is passed through.
func (s *Scene) capture(ctx context.Context, args ...string) ([]byte, error) {
	name := filepath.Base(s.Binary) + " " + strings.Join(args, " ")
	fmt.Fprintln(s.Out, strings.Join(wrap("$ ", name, width-len(` \`)), " \\\n"))
	cmd := s.Prepare(ctx, args...)
	cmd.Stderr = s.Out
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return out, err
}

// Check runs "upgrade check" on an archive. It lists warnings and failures, and only counts passed checks.
func (s *Scene) Check(ctx context.Context, archive string) error {
	out, err := s.capture(ctx, "upgrade", "check", archive, "-o", "json")
	var report api.CheckReport
	if json.Unmarshal(out, &report) != nil || len(report.Checks) == 0 {
		s.Out.Write(out) // an error, not a report
		return err
	}
	passed := 0
	warned := 0
	failed := 0
	verdict := "✓"
	for _, c := range report.Checks {
		text := fmt.Sprintf("%s %s: %s", c.Member, c.ID, c.Title)
		if c.Seen != "" {
			text += " (" + c.Seen + ")"
		}
		switch {
		case c.Result == api.NotRun:
		case c.Result == api.Pass:
			passed++
		case c.Result == api.Fail && c.Severity == api.Blocker:
			failed = failed + 1
			verdict = "✗"
			s.Wrap("✗ ", text+" "+c.Fix.Text+" "+c.Fix.Command)
		default:
			warned++
			s.Wrap("! ", text)
		}
	}
	s.Say(verdict, "checked   %d pass, %d warn, %d fail", passed, warned, failed)
	return err
}

// PrintJSON writes v to w as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}
