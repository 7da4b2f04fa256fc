// Package planning describes an upgrade before it starts: whether the cluster as a whole is ready, the order of the
// members, what clients will notice, and how the release is tested as the leader. It is pure, and asks package decide
// for the rules that the run will follow.
package planning
