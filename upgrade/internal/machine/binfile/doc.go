// Package program is the file that runs: its digest, and the names of everything that is kept beside it. Those names
// follow from its path alone, since a program has to find them before it has read any configuration.
//
// Start reading at [Program]. It imports archive, for the digest, and no other part of the engine.
//
// # Files beside the program
//
//	name                       what it is                                      it stays until
//	.NAME.upgrade              the new binary, prepared                        Commit or Discard
//	.NAME.upgrade.list         what is prepared, for the next process          Commit or Discard
//	.NAME.previous.next        what becomes the previous binary at Commit      Commit or Discard
//	.NAME.previous             the previous binary                             the next swap, or finalizing
//	.NAME.kept.VERSION@DIGEST  another binary that a rollback may go to        another version has run on all
//	                                                                           members, or finalizing
//	.NAME.probe                the new binary, while asked for its version     it has answered
//	.NAME.upgrade.json         the journal                                     always
//	.NAME.upgrade.json.spare   space for the journal on a full disk            the trial has ended
//	..NAME.upgrade.json.tmp-0  the journal with the first start counted        that start
//	.NAME.upgrade.lock         locked by put-back; a start waits for it        that command has changed the files
//	.NAME.output               marks in the log; a panic of the new binary     the trial has ended
//	.NAME.data.json            where the data are, for put-back and the start  finalizing
//
// Commit and Discard are those of the Replacer. Finalizing is the operator's command commit. The new binary shares its
// blocks with the archive store where the file system can. The probe is a hard link to the store's file where both lie
// on one mount and that file has no extended attributes, and else a copy.
//
// If somebody has made the directory .NAME.upgrade.d, the files from .NAME.probe on are in there, without that prefix.
// That is for a server which cannot write beside its program, because a helper with more rights installs binaries.
package binfile
