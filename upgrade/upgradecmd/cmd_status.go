package upgradecmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t *tree) status() *cobra.Command {
	cmd := leaf("status", "See how far an upgrade is",
		`Show how far an upgrade is, which member runs what, and what to type next. With
--watch stay until it finished or failed; the exit code then says which. Without
it the exit code is 0 whenever the status could be read, unless --exit-code asks
for more: 0 none or finished, 4 failed, 5 failed with a member down, 9
cancelled, 20 staging or staged, 21 working, 22 waiting with all members well,
23 paused, 24 stalled: it waits for a member that does not answer, 25 drift:
none or finished, but a member runs another version than the last run left.`)
	cmd.Flags().Bool("watch", false, "stay and watch until it finished or failed")
	cmd.Flags().Bool("exit-code", false, "say by the exit code how far it is")
	cmd.Flags().Bool("fresh", false, "no answer rather than an old one, if the cluster does not answer (exit code 7)")
	cmd.Flags().String("member", "", "show this member only")
	addAll(cmd)
	_ = cmd.RegisterFlagCompletionFunc("member", t.completeMembers(func(api.StatusMember) bool { return true }))
	once, watch := t.verb(false, runStatus), t.verb(true, watchStatus)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if flagBool(cmd, "watch") {
			return watch(cmd, args)
		}
		return once(cmd, args)
	}
	return cmd
}

func runStatus(ctx context.Context, s *session, args []string) error {
	status, _, err := s.readStatus(ctx, args)
	if err != nil {
		return err
	}
	v := s.outView(skew(status.ObservedAt, time.Now()))
	v.Plain = v.Plain || !s.out.TTY
	sit := situation.OfMember(status, status.ObservedAt, flagText(s.cmd, "member"))
	if id := flagText(s.cmd, "member"); id != "" {
		all := len(status.Members)
		status.Members = slices.DeleteFunc(status.Members, func(m api.StatusMember) bool { return m.ID != id })
		if all > 0 && len(status.Members) == 0 {
			return usagef("no member is called %s", term.Quote(id))
		}
		status.Transcript.Lines = slices.DeleteFunc(status.Transcript.Lines, func(l tracking.Line) bool { return l.Member != id })
	}
	s.document(situation.Document{Status: status, Situation: sit}, func() []string { return statusText(v, status, sit) })
	if code := codeOfState(sit.State); flagBool(s.cmd, "exit-code") && code != CodeOK {
		return &ExitError{Code: code}
	}
	return nil
}

func (s *session) readStatus(ctx context.Context, args []string) (api.Status, client, error) {
	if len(args) > 0 {
		return api.Status{}, nil, usagef("status takes no words")
	}
	c, err := s.connect(ctx)
	if err != nil {
		return api.Status{}, nil, err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return api.Status{}, nil, err
	}
	s.reporter.doing("")
	if status.Stale && flagBool(s.cmd, "fresh") {
		return status, nil, &unknownError{lines: []string{
			"the cluster did not answer; " + term.Clean(status.ObservedBy) + " knows only how it was at " + term.Stamp(status.ObservedAt),
			"  without --fresh:  " + s.tree.hint(s.cmd, "status"),
		}}
	}
	return status, c, nil
}

func watchStatus(ctx context.Context, s *session, args []string) error {
	if flagText(s.cmd, "member") != "" {
		return usagef("--member does not go with --watch")
	}
	status, c, err := s.readStatus(ctx, args)
	if err != nil {
		return err
	}
	switch {
	case status.Status == string(tracking.Working), status.Status == string(tracking.Staging), status.Status == string(tracking.Staged):
		return (&watch{s: s, c: c, last: status}).toEnd(ctx)
	}
	s.ended(status)
	sit := situation.Of(status, status.ObservedAt)
	s.stay(func(v term.View) []string { return statusText(v, status, sit) })
	code := codeOfState(sit.State)
	if !flagBool(s.cmd, "exit-code") { // a watch says how the run ended
		if code = CodeOK; situation.Ended(status) {
			code = codeOfState(situation.Result(status))
		}
	}
	if code != CodeOK {
		return &ExitError{Code: code, Err: errors.New("the upgrade ended " + ExitName(code))}
	}
	return nil
}
