package upgradecmd

import (
	"os/user"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// note returns the audit note for this command: --reason and the local user's name. It omits a name that servers would
// refuse.
func (s *session) note() tracking.Note {
	n := s.runOptions.Note
	if name := s.localUser(); noteFault(tracking.Note{LocalUser: name}) == "" {
		n.LocalUser = name
	}
	return n
}

// noteFault returns why a server would refuse the audit note n, or "" if it is valid. It creates a client only for its
// validation, and sends nothing.
func noteFault(n tracking.Note) string {
	if _, err := httpapi.NewClient(httpapi.ClientConfig{Servers: []string{"https://localhost"}, Note: n}); err != nil {
		return strings.TrimPrefix(err.Error(), newClientPrefix)
	}
	return ""
}

// localUser returns the name of the invoking user, also under sudo, or "" if it is unknown.
func (t *tree) localUser() string {
	if name := t.Getenv("SUDO_USER"); name != "" {
		return name
	}
	if me, err := user.Current(); err == nil {
		return me.Username
	}
	return ""
}
