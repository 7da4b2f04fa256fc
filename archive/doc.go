// Package archive packs, signs and verifies release archives, and stores them under the digest of their content.
//
// A server stores an uploaded archive, and then verifies it:
//
//	store, err := archive.OpenDir("/var/lib/app/archives")
//	digest, err := store.Put(ctx, "", upload)
//	release, err := archive.Check(ctx, store, digest, archive.Policy{
//		Product: "app", Program: "appd", Platforms: platforms, Keys: keys,
//	})
//
// Only [Check] can create a [Verified]. Code that installs binaries requires one, so it never gets unverified files.
// [Pack] and [Sign] create the archives that Check accepts, and their output is reproducible. The package example shows
// every step from files to a verified release.
//
// To keep archives elsewhere, implement [Store] and test it with package archivetest.
//
// # Archive format
//
// An archive is a zip or a gzip-compressed tar file. The format is detected from the content. It holds:
//
//	sha256sums                           the digest of every other file, as sha256sum writes it
//	sha256sums.minisig                   the minisign signature of sha256sums
//	sha256sums.<KEY ID>.minisig          signatures by further keys
//	manifest.json                        product, version, counter and expiry (optional): see Manifest
//	bin/<os>/<arch>/<name>               binaries of the default build
//	bin/<os>/<arch>/<variant>/<name>     binaries of a build variant
//	anything else                        included, but never installed
//
// The files may be in an enclosing folder. Files that desktops and archivers add are ignored, although sha256sums does
// not list them. A release therefore stays valid if it is unpacked and repacked.
//
// # What is trusted
//
// A signature covers sha256sums, which has the digest of every other file, including manifest.json. Nothing else in an
// archive is trusted, so packages archive/zip and archive/tar read it, within limits on memory and time. Unsafe or
// duplicate names, links, special files and setuid bits are refused with an [Error], whose Reason callers can test.
//
// Bytes that belong to no file, such as a comment, are ignored. Another tool may therefore show other content for a
// manipulated archive. [Sign] and [Repack] write only the verified files.
package archive
