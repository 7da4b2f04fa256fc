// Package staging gets the archive of a release onto this member, verifies it, and manages the local archive store.
//
//	upload.go                               an operator's upload, and its size limit
//	admit_release.go                        which releases this machine accepts: keys, floor, latch, expiry
//	cosigners.go                            signatures of an installed release that its installer could not verify
//	verify_or_fetch.go, fetch.go            verifying the release of a run, and fetching it from other members
//	admit_older.go                          which archives below the floor a fleet member accepts
//	rollback_archive.go                     which archives below the floor a fleet stores for later
//	fleet_store.go                          fetching a release in a fleet, also for a member that catches up
//	serve_to_peers.go                       serving the archive to a limited number of other members
//	await.go                                waiting until all members hold the release
//	delete_unused.go                        deleting the archives that the record no longer references
//	reserve_space.go, report_free_space.go  free space
//
// A member holds a release once it has stored, verified and unpacked the archive. The floor is the highest release
// counter that this machine has accepted; releases with a lower counter are refused. The latch is set once the machine
// has accepted a signed release; from then on, unsigned releases are refused.
//
// The verified release is set by an upload, [Stager.Hold] and [Stager.Release]. A sweep clears it once the record
// references no archive.
//
// # Signatures of the previous binary
//
// The previous binary is a valid target of an automatic rollback while Threshold of the keys that signed its release
// are trusted. A key counts only once this machine has verified its signature. The binary that installs a release
// records the keys that it trusts. The new binary reads the archive again, adds the keys that it trusts, and saves the
// head of the archive if other signatures remain.
//
// # Distributing an archive
//
// The member that received the upload writes only the digest into the run. The others fetch the archive from any member
// that has it.
//
//   - Package peer does the download. Each member serves UploadSlots downloads at a time, two by default, so that the
//     first downloads finish early and those members serve the rest.
//   - Each member verifies the signature, the policy and every digest before it reports that it holds the release. The
//     status becomes "staged" when all members hold it.
//   - A member that already runs the release counts as holding it, because its new binary may trust other keys than
//     those that signed the release.
//   - A release may expire between the upload and the start. Every member therefore checks expiry and counter again
//     when a run begins, before anything is replaced, and records the result in its journal. A member that has passed
//     continues even if the release expires later. A member that checks after the first turn was granted uses the start
//     time of the run, but only for 24 hours, because anyone who can write the record can backdate a run.
//
// # Free space
//
// Archives usually share a disk with the application's data. Data that is known not to fit is therefore not written,
// unless the store-space check is skipped or the store's directory is unknown.
//
//   - Every member reports its free space. An upload is checked against these reports twice: with its announced size,
//     and with its unpacked size before anything is unpacked.
//   - A member measures again before it fetches and before it unpacks, because its report may be stale.
//   - During a write, free space is measured every 256 KiB, because the size may be unknown and the disk has other
//     writers.
//   - If one member lacks space, the archive is staged on none. The upload removes it from the record, and reports the
//     member and the shortfall.
//   - If no upload is waiting any more, the member polls its disk and opens nothing until there is space: every few
//     seconds before it fetches, and once a second before it unpacks.
//   - A write can fail although the disk seemed to have space, for example because of a quota. The member then retries
//     after a minute, with delays that grow to 16 minutes.
//   - If two archives do not fit, the old one is deleted, provided that it was installed on all members. The archive of
//     a failed run is kept, because that run may be retried.
package staging
