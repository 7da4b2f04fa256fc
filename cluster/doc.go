// Package cluster describes the members of a cluster, their health and their leader, and decides whether a member can
// be stopped safely.
//
// A [Membership] is one member's view of its cluster. Choose an implementation:
//
//	cluster.Single(id, addr)        a standalone server
//	cluster.Static                  a list of servers from your configuration
//	package raftcluster             a hashicorp/raft cluster
//	your own                        test it with package clustertest
//
// A Membership is read-only, except for TransferLeadership. It need not order events, fence old leaders or hold
// elections, because an upgrade relies on its shared record for that (package tracking). A view that is a second old is
// therefore good enough.
package cluster
