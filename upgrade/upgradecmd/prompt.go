package upgradecmd

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A confirmation describes the prompt before an action that cannot easily be undone.
type confirmation struct {
	required     string   // the error message if there is neither a terminal nor --yes
	withYesIntro string   // introduces the suggested command with --yes
	withYes      string   // that suggestion; if empty, the current command plus --yes
	consequences []string // paragraphs printed before the question
	question     string
	accepted     []string // the answers that confirm; "y" and "yes" if empty
	mismatch     string   // follows any other answer in the error message
	ifDeclined   string   // the advice if the operator declines
}

// confirm prompts the operator unless --yes is set. It returns an error if the action is not confirmed.
func (s *session) confirm(ctx context.Context, c confirmation) error {
	if s.yes {
		return nil
	}

	s.reporter.Doing("")
	if !s.interactive() { // nobody can answer, so suggest the command with --yes
		return usagef("%s\n%s:  %s", c.required, c.withYesIntro, cmp.Or(c.withYes, s.withYes()))
	}

	v := s.errView(0)
	var lines []string
	for _, text := range c.consequences {
		lines = append(lines, term.Wrap("", "", text, v.Width)...)
	}
	answer, err := s.ask(ctx, lines, c.question)
	if err != nil {
		return err
	}

	return c.checkAnswer(answer)
}

// confirmHazards asks whether to write a feed although it may strand servers, in the ways that hazards describe.
func (s *session) confirmHazards(ctx context.Context, hazards []string) error {
	var sentences []string
	for _, hazard := range hazards {
		sentences = append(sentences, term.Clean(hazard)+".")
	}
	return s.confirm(ctx, confirmation{
		required:     "the feed was not written, because it may strand servers:\n" + strings.Join(sentences, "\n"),
		withYesIntro: "If that is intended",
		withYes:      "repeat the command with --yes",
		consequences: sentences,
		question:     "Write the feed anyway? [y/N] ",
		ifDeclined:   "fix the release or the keys, and repeat the command",
	})
}

// checkAnswer returns a refusal unless answer is one that c accepts. If c lists no accepted answers, it is a yes-or-no
// question, and case does not matter.
func (c confirmation) checkAnswer(answer string) error {
	if len(c.accepted) == 0 {
		c.accepted = []string{"y", "yes"}
		c.mismatch = "is not y"
		answer = strings.ToLower(answer)
	}
	if slices.Contains(c.accepted, answer) {
		return nil
	}

	message := "there was no answer"
	if answer != "" {
		message = term.Quote(answer) + " " + c.mismatch
	}
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.NotConfirmed, Message: message, Remedy: c.ifDeclined}
}

// withYes returns the current command line with --yes added.
func (s *session) withYes() string { return s.again("--yes") }

// again returns the command line that repeats this command with all its flags, and with the words more.
func (s *session) again(more ...string) string {
	words := append(s.words(), more...)
	s.cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { words = withFlag(words, f) })
	return s.tree.hint(s.cmd, words...)
}

// words returns the subcommand's name and its positional arguments, for repeating the command.
func (s *session) words() (words []string) {
	if s.cmd.Name() != s.Name { // "upgrade FILE" has no subcommand
		words = append(words, s.cmd.Name())
	}
	for _, arg := range s.cmd.Flags().Args() {
		if s.cmd.Name() != "restart" { // its arguments are members, not files
			arg = fileWord(arg)
		}
		words = append(words, arg)
	}
	return words
}

// ask writes lines and a question on stderr, and reads one line from stdin.
func (s *session) ask(ctx context.Context, lines []string, question string) (string, error) {
	text := question
	if len(lines) > 0 {
		text = strings.Join(lines, "\n") + "\n" + question
	}
	if _, err := io.WriteString(s.err, text); err != nil {
		return "", fmt.Errorf("ask: %w", err)
	}
	return s.read(ctx, func() (string, error) {
		if s.answers == nil { // shared by all prompts, since it may read ahead
			s.answers = bufio.NewReader(s.cmd.InOrStdin())
		}
		line, err := s.answers.ReadString('\n')
		if err == io.EOF && line != "" {
			err = nil
		}
		return strings.TrimSpace(line), err
	})
}

// read calls readLine, which blocks, and returns early if ctx is done. The abandoned call then lasts until the process
// exits.
func (s *session) read(ctx context.Context, readLine func() (string, error)) (string, error) {
	type answer struct {
		text string
		err  error
	}
	c := make(chan answer, 1)
	go func() {
		text, err := readLine()
		c <- answer{text, err}
	}()
	select {
	case a := <-c:
		if a.err != nil {
			return "", fmt.Errorf("read the answer: %w", a.err)
		}
		return a.text, nil
	case <-ctx.Done():
		_, _ = io.WriteString(s.err, "\n") // end the prompt's line
		return "", context.Cause(ctx)
	}
}
