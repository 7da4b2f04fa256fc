package upgradecmd

import (
	"os/user"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// note is what the history keeps beside the principal. A user name that no server would take is left out.
func (s *session) note() tracking.Note {
	n := s.runOptions.Note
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
