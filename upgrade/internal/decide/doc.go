// Package decide is the state machine of an upgrade: who gets the next turn, when
// a gate opens, how a run ends. Next looks at a View of the cluster and says the one
// Step that comes next. It reads no clock and does no I/O, so that the model tests
// can search every state, and the simulation can run whole upgrades.
//
// Start reading at Next. The member's own part is in member.go, that of the leader
// in coordinate.go, who gets the next turn in schedule.go, and what must hold before a
// step in gates.go. Whom a leader proposes as its successor is in handover.go (the
// cluster.Membership has the last word), how a run may begin in start.go, and which version
// a rollback goes back to in history.go.
//
// It imports the record (tracking), the members (cluster) and package api, and
// nothing that acts.
package decide
