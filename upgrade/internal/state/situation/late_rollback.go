package situation

// This file describes an automatic rollback after the trial, which api.Status.RolledBack reports.

// rolledBackFinding reports a late automatic rollback with its cause, and what ends that report.
func (m *moment) rolledBackFinding() Finding {
	cause := "The history has the cause"
	for _, trouble := range m.troubles {
		if trouble.Topic == Alarmed && m.partOfRollback(trouble) {
			cause = trouble.Detail
			break
		}
	}

	var end string
	switch version := m.versionToStayOn(); {
	case !Allows(&m.Status, "unstage"):
		end = "This warning lasts until a release is staged"
	case version != "":
		end = `Install a fixed release, or run "unstage" to stay on ` + version
	default:
		end = `This warning lasts until the next release, or "unstage"`
	}

	headline := m.RolledBack + " was rolled back automatically"
	return Finding{Topic: TopicRolledBack, Severity: Warning, Headline: headline, Detail: cause + ". " + end}
}

// partOfRollback reports whether the finding about a late rollback covers trouble, which then gets none of its own.
func (m *moment) partOfRollback(trouble Trouble) bool {
	if m.RolledBack == "" || anyRuns(&m.Status, m.RolledBack) {
		return false
	}

	switch member := trouble.Member; trouble.Topic {
	case Alarmed:
		return member.Bake.Version == m.RolledBack && !member.Bake.Returned
	case Drifted:
		return member.Expected == m.RolledBack && Single(&m.Status) && m.Fleet == nil
	}
	return false
}

// versionToStayOn returns the version that all members run after a late rollback, if nothing else is wrong with them.
// Otherwise it returns "".
func (m *moment) versionToStayOn() string {
	versions := m.versions()
	if m.RolledBack == "" || len(versions) != 1 || versions[0] == m.RolledBack || len(m.Alarms) > 0 {
		return ""
	}
	for _, trouble := range m.troubles {
		if trouble.Severity != Info && !m.partOfRollback(trouble) {
			return ""
		}
	}
	return versions[0]
}

// afterLateRollback adds the steps for members that are all well again after a late rollback.
func (p *plan) afterLateRollback() {
	if alarmed := p.membersWith(Alarmed); len(alarmed) > 0 {
		p.add("check the log of " + names(alarmed))
	}
	p.installFix()
	if Allows(&p.Status, "unstage") {
		p.add("stay on "+p.versionToStayOn()+", and end the warning", "unstage")
	}
}
