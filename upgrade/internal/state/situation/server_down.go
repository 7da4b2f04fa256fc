package situation

import (
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// FromJournal reports whether a command has read s from the files of a server that does not respond. Package offline
// documents such a status.
func FromJournal(s *api.Status) bool {
	return s.Stale && (waitsFor(s, reasons.ServerDown) || waitsFor(s, reasons.Unreachable))
}

// ReleaseMayBeCause reports whether the server of s, a status from the journal, has only just been upgraded.
func ReleaseMayBeCause(s *api.Status) bool {
	member := &s.Members[0]
	return member.OnTrial || member.Observation != nil
}

// serverDown returns the finding and the steps for a status from the journal.
func (m *moment) serverDown() (Finding, []Step) {
	finding := Finding{
		Topic:    TopicServing,
		Severity: Critical,
		Headline: "The server on this machine is not running",
		Detail:   m.Waiting.Message,
	}
	start := step(m.Waiting.Do)
	if waitsFor(&m.Status, reasons.Unreachable) {
		finding.Headline = "The server on this machine does not respond"
	}

	member := &m.Members[0]
	if member.Previous == nil {
		if ReleaseMayBeCause(&m.Status) {
			return finding, []Step{start, step("if the release is at fault, copy a fixed binary to " + m.ProgramPath)}
		}
		return finding, []Step{start}
	}

	putBack := Step{Text: "roll back to " + *member.Previous, Command: []string{"put-back"}, Member: member.ID}
	if member.Data != nil {
		putBack.Text += " with the copy of the data; later writes are set aside"
		putBack.Command = append(putBack.Command, "--restore-data")
	}
	if ReleaseMayBeCause(&m.Status) {
		return finding, []Step{putBack}
	}
	putBack.Text = "only if " + member.Version + " is at fault, " + putBack.Text
	return finding, []Step{start, putBack}
}
