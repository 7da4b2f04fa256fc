// Package precheck is every prerequisite of an upgrade on one machine: what is asked,
// in which sentence the answer is told, and what to do about a no. Those of the cluster
// are in package decide, start.go, and in upgrade/check.go, which joins both.
//
// Start reading at Machine.list, the table of all of them; a file has those of one
// subject. It changes nothing that outlives it. It imports program and host, for what the
// system says, journal, for what was put back here, and restart, for how a server starts over.
package precheck
