// Package precheck is every prerequisite of an upgrade on one machine: what is checked, the sentence that tells the
// result, and the remedy. docs/reasons.md lists the checks for operators. Those of the cluster are in package decide,
// start.go, and package upgrade joins both.
//
// Start reading at Machine.list, the table of all checks; a file has those of one subject. space.go also says how much
// of a disk is always left free. The package changes nothing that outlives a check. It imports program and host, for
// what the system says, journal, for what has failed here, and restart, for how a server starts again.
package precheck
