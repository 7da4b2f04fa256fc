// Package clustertest tests implementations of [cluster.Membership]. It also provides [Sim], an in-memory cluster for
// testing code that uses a Membership.
//
// [TestCluster] defines the contract. Call it from a test in the implementation's package; it needs only the standard
// library. [TestMembership] is the subset that injects no faults.
package clustertest
