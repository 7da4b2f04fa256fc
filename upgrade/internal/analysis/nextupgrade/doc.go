// Package nextupgrade implements the next-upgrade check: whether a new binary could be upgraded again. A release that
// cannot install the next one needs manual intervention on every installation, so it is rolled back during its trial.
//
// The check covers only properties of the build, and compares the new binary with its predecessor:
//
//	aspect      the new binary fails if
//	companions  a name is invalid
//	feed        it has none, and the predecessor had one
//	keys        they do not verify the copy of the feed that the predecessor verified
//	signers     it trusts no key that has verified its own archive, and the predecessor had no feed
//	restart     the Check of its restart method fails
//
// Before the restart, the predecessor writes the aspects that it passes to the journal ([Check.Result]). The new binary
// is rolled back only for those ([Check.Verify]), and warns about the others. It therefore only warns if the
// check is skipped. A rollback is never checked.
//
// The feed's host is not contacted, and the expiry of the copy is ignored, because neither depends on the build.
//
// # The probe
//
// A probe exits in the first line of main, and applications may complete their settings later. The keys in a probe
// therefore count only if a probe of the running binary reports exactly the keys that it uses ([Check.Probed]). A feed
// that is missing in a probe proves nothing, and is left to the trial.
package nextupgrade
