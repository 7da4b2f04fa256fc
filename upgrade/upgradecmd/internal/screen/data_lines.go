package screen

import (
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// onMember returns " on ID" for m, or "" for a standalone server.
func onMember(s *api.Status, m *api.StatusMember) string {
	if situation.Single(s) {
		return ""
	}
	return " on " + term.Clean(m.ID)
}

// dataLines describes what happened to the data of members that rolled back. Abridged output shows one member,
// preferring one whose data was not simply kept.
func dataLines(v term.View, s *api.Status) (lines []string) {
	for _, text := range FirstOf(v, dataOutcomeTexts(v, s)) { // all texts, unless the output is brief
		lines = append(lines, Row(v, "data", text)...)
	}
	return lines
}

// dataOutcomeTexts returns a text for each member that reports what a rollback did to its data. In brief output, which
// shows only the first text, the members whose data was simply kept go last.
func dataOutcomeTexts(v term.View, s *api.Status) []string {
	var texts, harmless []string
	for _, m := range s.Members {
		if m.Data == nil || m.Data.Outcome == "" {
			continue
		}

		text := term.Clean(m.Data.Text)
		if !situation.Single(s) {
			text = term.Clean(m.ID) + ": " + text
		}

		if v.Brief && m.Data.Outcome == tracking.DataKept {
			harmless = append(harmless, text)
		} else {
			texts = append(texts, text)
		}
	}
	return append(texts, harmless...)
}

// fileText formats the path, size and modification time of a data file.
func fileText(f api.DataFile) string {
	return term.Clean(f.Path) + " (" + term.SizeText(f.Size) + ", last written " + term.Stamp(f.Written) + ")"
}

// DataFiles describes the application data that committing the upgrade would delete: first the data that was set aside
// when a rollback restored a pre-upgrade copy, and then those copies.
func DataFiles(v term.View, s *api.Status) (texts []string) {
	if v.Brief {
		return briefDataFiles(s)
	}
	var copies []string
	for _, m := range s.Members {
		if m.Data == nil {
			continue
		}
		for _, f := range m.Data.Aside {
			texts = append(texts, "data that was set aside"+onMember(s, &m)+", and exists nowhere else: "+fileText(f))
		}
		for _, f := range m.Data.Copies {
			copies = append(copies, "the copy of the data for "+term.Clean(f.Version)+onMember(s, &m)+": "+fileText(f))
		}
	}
	return append(texts, copies...)
}

// dataFileLines returns status rows for the application data that is retained until the upgrade is committed, such as
// pre-upgrade copies.
func dataFileLines(v term.View, s *api.Status) (lines []string) {
	for _, text := range DataFiles(v, s) {
		lines = append(lines, Row(v, "kept", text)...)
	}
	return lines
}

// dataPlain returns key=value lines for the members' retained data files, and for their data's state after a rollback.
func dataPlain(v term.View, s *api.Status) (lines []string) {
	if v.Brief {
		for _, text := range briefDataFiles(s) {
			lines = append(lines, "kept "+text)
		}
		return lines
	}

	for _, m := range s.Members {
		if m.Data == nil {
			continue
		}

		who := "member=" + term.Clean(m.ID)
		if m.Data.Outcome != "" {
			lines = append(lines, "data "+who+" outcome="+term.Clean(m.Data.Outcome)+" text="+term.Quote(m.Data.Text))
		}
		for _, f := range m.Data.Aside {
			lines = append(lines, "aside "+who+" written="+term.Stamp(f.Written)+" path="+term.Quote(f.Path))
		}
		for _, f := range m.Data.Copies {
			lines = append(lines, "copy "+who+" version="+term.Clean(f.Version)+
				" written="+term.Stamp(f.Written)+" path="+term.Quote(f.Path))
		}
	}
	return lines
}
