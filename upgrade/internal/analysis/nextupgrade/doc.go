// Package nextupgrade is the check next-upgrade: whether a new binary could be upgraded again. A release that
// cannot take the next one needs manual intervention on every installation, so it is rolled back during its trial.
//
// The check covers only what a build decides, and compares the new binary with its predecessor:
//
//	aspect      the new binary fails if
//	companions  a name is invalid
//	feed        it has none, and the predecessor had one
//	keys        they do not verify the copy of the feed that the predecessor verified
//	restart     the Check of its restart method fails
//
// Before the restart, the predecessor writes to the journal which aspects it passes itself ([Check.Result]). The new
// binary is rolled back only for those ([Check.Verify]), and warns of the others. So it only warns if the predecessor
// has an earlier version of the library, or if the check is skipped. A rollback is never checked.
//
// The feed's host is not asked, and the expiry of the copy is ignored: neither says anything about the build.
//
// # The probe
//
// A probe ends in the first line of main, and applications may complete their settings later. So its keys count only
// if the probe of the running binary reports exactly the keys that it uses ([Check.Probed]). A feed that is missing in
// a probe proves nothing, and is left to the trial.
package nextupgrade
