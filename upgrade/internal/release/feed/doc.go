// Package feed implements the format of PRODUCT.feed, the signed list of a product's releases. It does no I/O.
//
// The file is JSON, followed by one minisign signature of exactly those bytes for each key. The signatures are in the
// same file so that a cache cannot serve content and signatures from different versions. Line endings and a byte-order
// mark are normalized before verifying and parsing, since git and editors change them. docs/publishing.md shows the
// fields.
//
//   - The JSON is parsed only after a trusted signature has been verified. One key is enough, so that one person can
//     withdraw a release in an emergency. Archives still need all their signatures.
//   - Unknown fields are ignored. A change that older servers must not ignore increments [Format].
//   - The size and digest of each archive are signed, so an archive of another release cannot be substituted.
//   - Control characters are removed from texts when the feed is read.
package feed
