package decide

import "fmt"

// CostOfStop describes the outage that begins if the local member stops now, or returns "" if the others can spare it.
// The view need not have the members' reports.
func (v *View) CostOfStop() string {
	if self, _ := v.MemberOf(v.Self); !self.Voter {
		return ""
	}

	var down []string
	othersUp := 0
	for _, m := range v.Members {
		id := string(m.ID)
		if !m.Voter || id == v.Self {
			continue
		}
		if m.Healthy && id != v.Holder() { // the holder of a drain may stop at any time
			othersUp++
		} else {
			down = append(down, id)
		}
	}

	voters, needed := v.Voters()
	if othersUp >= needed {
		return ""
	}

	cost := "this stop costs the quorum"
	if v.Rules().Quorumless() {
		cost = "this stop leaves too few servers"
	}
	cost += fmt.Sprintf(": %d of %d are left, and %d are needed", othersUp, voters, needed)
	if len(down) > 0 {
		cost += "; down, stopping or drained: " + NameMembers(down)
	}
	return cost
}
