// Package staging brings an archive to this member, and owns its archive store.
//
//	upload.go          an operator's upload, and its size limit
//	trust.go           which releases this machine accepts: keys, floor, latch, expiry
//	cosigners.go       signatures of an installed release that its installer could not verify
//	hold.go, fetch.go  verifying the release of a run, and getting it from other members
//	rollback.go        which archives below the floor a member of a fleet accepts
//	supply.go          which archives below the floor a fleet stores for later
//	shared.go          getting a release in a fleet, also for a member that catches up
//	serve.go           giving it to other members, and how many may fetch at once
//	await.go           waiting until all members hold it
//	sweep.go           deleting the archives that the record no longer names
//	disk.go, space.go  free space
//
// The floor is the highest counter of a manifest that this machine has accepted: a release with a lower one is refused.
// The latch is set once it has accepted a signed release: from then on unsigned ones are refused.
//
// The verified release is set by an upload, Stager.Hold and Stager.Release. A sweep clears it once the record names no
// archive.
//
// # Signatures of the previous binary
//
// The previous binary is a valid target of an automatic rollback while Threshold of the keys that signed its release
// are trusted. A key counts only once this machine has verified its signature. The binary that installs a release notes
// the keys that it trusts. The new binary reads the archive again, adds the keys that it trusts, and saves the head of
// the archive if other signatures remain. Released binaries keep the keys and erase the head, which is the safe case.
//
// # Spreading an archive
//
// The member that took the upload writes only the digest into the run. The others fetch the archive from any member
// that has it.
//
//   - Package peer does the download. Each holder serves UploadSlots at a time, two by default, so that those who have
//     the archive soon serve the rest.
//   - Each member checks the signature, the policy and every digest itself before it reports that it holds the
//     release. The status becomes "staged" when all members hold it.
//   - A member that runs the release already counts as holding it. Its new binary may trust other keys than those
//     that signed the release.
//   - A release may expire between the upload and the start. So every member checks expiry and counter again when a
//     run begins, before anything is replaced, and the journal notes the result. A member that has passed goes on,
//     whatever expires meanwhile. One that checks after the first turn was granted goes by the start of the run, for
//     24 hours: whoever can write the record can say of any run that it began earlier.
//
// # Free space
//
// Archives usually share a disk with the application's data. So what is known not to fit is not written, unless the
// check store-space is skipped or the directory of the store is not known.
//
//   - Every member reports its free space. An upload is compared with it twice: by its announced size, and by its
//     unpacked size before anything is unpacked.
//   - A member measures again before it fetches and before it unpacks: its report may be old, and earlier versions
//     report nothing.
//   - During a write the disk is measured every 256 KiB. A size may not have been announced, and others write too.
//   - If one member lacks space, the archive is staged on none. The upload takes it off the record, and says who lacks
//     how much.
//   - If no upload is waiting any more, the member measures again and again, and opens nothing until there is space:
//     every few seconds before it fetches, once a second before it unpacks.
//   - A disk can be full although it seemed to have space, because of a quota for example. Then the member tries again
//     after a minute, and after that with pauses that grow to 16 minutes.
//   - If two archives do not fit, the old one is removed for the next, provided it was installed everywhere. The
//     archive of a failed run stays, because that run may be retried.
package staging
