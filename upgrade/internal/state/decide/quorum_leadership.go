package decide

// This file answers what leadership means in a quorum. The leader_trial files test a release in that role.

func (q *quorumRules) Replicates() bool { return !q.view().Standalone() }

// leaderMustTransfer also holds a leader that cannot transfer leadership, until all other members have had their turns.
func (q *quorumRules) leaderMustTransfer() bool {
	v := q.view()

	canTransfer := !v.Local.TransferUnsupported && !v.HasNoSecondVoter()
	return canTransfer || (v.Run.Turn(v.Self) != nil && !q.othersDone(v.Self))
}

// othersDone reports whether every participant except member is done, or has failed.
func (q *quorumRules) othersDone(member string) bool {
	v := q.view()

	for _, other := range v.Participants() {
		id := string(other.ID)
		if id != member && !v.Finished(id) && v.ToleratedFailure(id) == nil {
			return false
		}
	}
	return true
}
