// Package enginetest runs whole members inside one test process, so that each part of the engine is tested together
// with the loop that drives it. It is for this module's own tests; applications use package upgradetest.
//
//	Disk        the binary and the archive store of one member, and the start of its processes
//	Machine     a standalone server: a Disk and a record, which outlive each Proc
//	Cluster     Machines that are restarted whenever they exit; needs a testing/synctest bubble
//	Replicated  a Cluster whose members apply a common log and serve clients
//	Servers     Machines in a fleet, which share only a backend; needs a bubble
//	Crowd       a cluster whose members communicate over HTTP and never restart; works in a bubble
//	Site        a static web server for a release feed
//
// Package simtest drives members on such Disks with random faults.
//
// It imports package upgrade, so only external test packages can use it.
package enginetest
