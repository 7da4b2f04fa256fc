package upgradecmd

import (
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// addReason is for the commands that begin a run or cancel one.
func addReason(cmd *cobra.Command) {
	cmd.Flags().String("reason", "", "why, for the history: one line of at most 200 bytes")
	_ = cmd.RegisterFlagCompletionFunc("reason", cobra.NoFileCompletions)
}

// checkReason refuses a --reason that no server would take. That of a feed has other limits.
func (s *session) checkReason() error {
	if fault := noteFault(tracking.Note{Reason: flagText(s.cmd, "reason")}); fault != "" && !local([]string{s.topName()}) {
		return usagef("--reason: %s", fault)
	}
	return nil
}

// note is what the history keeps beside the principal. A user name that no server would take is left out.
func (s *session) note() tracking.Note {
	n := tracking.Note{Reason: flagText(s.cmd, "reason")}
	if name := s.localUser(); noteFault(tracking.Note{LocalUser: name}) == "" {
		n.LocalUser = name
	}
	return n
}

// noteFault says why a server would refuse n; "" if none would.
func noteFault(n tracking.Note) string {
	if _, err := httpapi.NewClient(httpapi.ClientConfig{Servers: []string{"https://localhost"}, Note: n}); err != nil {
		return strings.TrimPrefix(err.Error(), newClientPrefix)
	}
	return ""
}

// localUser is who types the command, also through sudo; "" if that is not known.
func (t *tree) localUser() string {
	if name := t.Getenv("SUDO_USER"); name != "" {
		return name
	}
	if me, err := user.Current(); err == nil {
		return me.Username
	}
	return ""
}

// notedText names a principal, and behind it what that caller has said about itself: by admin (local user deploy), reason "...".
func notedText(by string, n tracking.Note) string {
	text := byWhom(by)
	if n.LocalUser != "" && n.LocalUser != by {
		text += " (local user " + term.Quote(n.LocalUser) + ")"
	}
	if n.Reason != "" {
		text += ", reason " + term.Quote(n.Reason)
	}
	return strings.TrimLeft(text, ", ")
}
