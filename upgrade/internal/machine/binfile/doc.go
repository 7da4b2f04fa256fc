// Package binfile describes the running binary: its path, its digest, and the names of the files kept next to it. Those
// names depend only on the path, because a process must find them before it has read any configuration.
//
// Start reading at [Program]. The package imports archive, for the digest type, and no engine package.
//
// # Files next to the binary
//
//	name                       content                                         kept until
//	.NAME.upgrade              the prepared new binary                         Commit or Discard
//	.NAME.upgrade.list         list of prepared files, for the next process    Commit or Discard
//	.NAME.previous.next        the binary that becomes .previous at Commit     Commit or Discard
//	.NAME.previous             the previous binary                             the next swap, or finalizing
//	.NAME.kept.VERSION@DIGEST  another possible rollback target                another version has run on all
//	                                                                           members, or finalizing
//	.NAME.probe                the new binary, during its probe                it has answered
//	.NAME.upgrade.json         the journal                                     always
//	.NAME.upgrade.json.spare   space for the journal on a full disk            the trial has ended
//	..NAME.upgrade.json.tmp-0  the journal with the first start counted        that start
//	.NAME.upgrade.lock         locked by put-back; a start waits for it        that command has changed the files
//	.NAME.output               log positions; a panic of the new binary        the trial has ended
//	.NAME.data.json            the data's location, for put-back and startup   finalizing
//
// Commit and Discard are methods of the Replacer. Finalizing is the operator's commit command. The new binary shares
// its blocks with the archive store if the file system supports that. The probe is a hard link to the store's file if
// both are on one mount and that file has no extended attributes, and otherwise a copy.
//
// If the directory .NAME.upgrade.d exists, .NAME.probe and the files listed below it are stored there, without the
// prefix. This supports servers that cannot write to the binary's directory because a privileged helper installs
// binaries.
package binfile
