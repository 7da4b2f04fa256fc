// Package tracking defines the record: the upgrade state that all members of a cluster share. Because it is shared, any
// member can continue an upgrade when another one crashes.
//
// A [Store] holds the record. [File] is the Store for a standalone server:
//
//	store, err := tracking.NewFile("/var/lib/app/upgrade.json")
//
// Clusters keep the record in the consensus system or database that they already have. Package raftcluster does so for
// raft, and sqlcluster for PostgreSQL. For another backend, implement the three methods of [Store] and test them with
// package trackingtest.
//
// The keys and values of the record are private to the library, so a Store must treat them as opaque.
//
// # Parts of a run
//
// A run is one upgrade or rollback of the whole cluster, and a turn is one member's part of it. The other types of this
// package are the parts of a run that appear in requests, in the status and in hooks, such as [Rollout] and [Ending].
package tracking
