package upgradecmd

import (
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// startsWork reports whether the command would begin an upgrade, a restart or a drain on a server with the status
// before. Commands that show the state, or that stop or undo something, must work with any server.
func (s *session) startsWork(before *api.Status) bool {
	switch s.cmd.Name() {
	case "stage", "latest", "restart", "drain":
		return true
	case "start", "retry": // both also repeat a failed rollback
		return !situation.IsRollback(before.Run)
	}
	return s.cmd == s.root // upgrade FILE
}

// refuseOldServer returns a refusal if the library of the server that has sent status is too old for these commands.
func refuseOldServer(status *api.Status) error {
	for _, member := range status.Members {
		if member.ID != status.ObservedBy || !features.TooOld(member.LibraryVersion) {
			continue
		}

		subject := term.Clean(member.ID) + " runs " + screen.VersionOf(&member) + ", which"
		return &api.Refusal{
			Kind:    api.Unsupported,
			Reason:  reasons.EarlierVersion,
			Member:  member.ID,
			Message: features.InstallOldestFirst(subject),
			Remedy:  "install that release with the upgrade commands of the version that the server runs",
		}
	}
	return nil
}
