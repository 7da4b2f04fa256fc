// Package precheck checks the prerequisites of an upgrade on one machine, and words each result and remedy.
// docs/reference/reasons.md lists the checks for operators. Cluster-wide checks are in package decide, and package
// upgrade combines both kinds.
//
// Start reading at list_of_checks.go, the table of all checks. Each file holds the checks of one topic, and
// disk_space.go also defines how much of a disk is always left free. Checks leave no lasting changes. The package
// imports binfile and sysinfo for facts about the system, journal for earlier failures, and restart for the restart
// method.
package precheck
