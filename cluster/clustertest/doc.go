// Package clustertest tests implementations of cluster.Membership, and has a
// cluster in memory for the tests of what uses one.
//
// TestCluster is the definition of the contract. Call it from a test of the
// implementation's own package; it needs nothing but the standard library.
// TestMembership is the part that stops, cuts off and stalls no member.
package clustertest
