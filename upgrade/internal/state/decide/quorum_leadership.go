package decide

// This file answers what leadership means in a quorum. The leader_trial files test a release in that role.

func (v quorumRules) Replicates() bool { return !v.Standalone() }

// leaderMustTransfer also holds a leader that cannot transfer leadership, until all other members have had their turns.
func (v quorumRules) leaderMustTransfer() bool {
	canTransfer := !v.Local.TransferUnsupported && !v.HasNoSecondVoter()
	return canTransfer || (v.Run.Turn(v.Self) != nil && !v.othersDone(v.Self))
}

// othersDone reports whether every participant except member is done, or has failed.
func (v quorumRules) othersDone(member string) bool {
	for _, other := range v.Participants() {
		id := string(other.ID)
		if id != member && !v.Finished(id) && v.ToleratedFailure(id) == nil {
			return false
		}
	}
	return true
}
