// Package enginetest runs whole members inside one test process, so that each part of the engine is tested together
// with the loop that drives it. It serves this module's own tests; package upgradetest is the one for applications.
//
//	Machine     a server alone: a directory with a program, a record and a store, which outlive each Proc
//	Cluster     a cluster of Machines that are started again when they end; it needs a testing/synctest bubble
//	Replicated  a Cluster whose members apply a common log and serve clients
//	Servers     Machines in a fleet, which come and go, and share only a backend; it needs a bubble too
//	Crowd       a cluster whose members talk over HTTP, and never restart; it works in a bubble
//	Site        the static host of a feed that members can follow
//
// It imports package upgrade, so only external test packages can use it.
package enginetest
