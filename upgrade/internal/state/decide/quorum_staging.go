package decide

// This file answers when a quorum has staged a release.

// coordinateStaging requires that every participant has the release. One refusal fails the run.
func (q *quorumRules) coordinateStaging() Step {
	v := q.view()

	participants := v.Participants()
	for _, member := range participants {
		lack := v.Reports[string(member.ID)].Lacks
		if lack != nil && lack.Run == v.Run.ID && lack.Refused {
			return v.failStaging(string(member.ID), lack)
		}
	}

	switch len(MemberIDsWhere(participants, v.hasRelease)) {
	case len(participants):
		return v.markStaged(NamesOrCount(memberIDs(v.Members)))
	case 0:
		return v.failIfArchiveLost()
	}
	return Step{}
}

func (*quorumRules) StoresOnly(string, uint64, uint64) bool { return false }
