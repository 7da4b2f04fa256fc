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
	indent := strings.Repeat(" ", utf8.RuneCountInString(prefix))
	line := prefix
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

	var passed, warned, failed int
	for _, check := range report.Checks {
		text := fmt.Sprintf("%s %s: %s", check.Member, check.ID, check.Title)
		if check.Seen != "" {
			text += " (" + check.Seen + ")"
		}

		switch {
		case check.Result == api.NotRun:
			// It is neither listed nor counted.
		case check.Result == api.Pass:
			passed++
		case check.Result == api.Fail && check.Severity == api.Blocker:
			failed++
			s.Wrap("✗ ", text+" "+check.Fix.Text+" "+check.Fix.Command)
		default:
			warned++
			s.Wrap("! ", text)
		}
	}

	verdict := "✓"
	if failed > 0 {
		verdict = "✗"
	}
	s.Say(verdict, "checked   %d pass, %d warn, %d fail", passed, warned, failed)
	return err
}

// printJSON writes v to w as indented JSON.
func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}
