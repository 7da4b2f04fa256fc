// Package feed is the format of PRODUCT.feed, the signed list of a product's releases. It does no I/O.
//
// The file is JSON, followed by one minisign signature of exactly those bytes for each key. The signatures are inside
// so that no cache can serve halves of two versions. Line ends and a byte-order mark are made uniform before anything
// is verified or parsed, since git and editors change them. docs/publishing.md shows the fields.
//
//   - Nothing is parsed before a trusted key is found to have signed it. One key is enough, so that one person can
//     withdraw a release at night. Archives still need all their signatures.
//   - Unknown fields are ignored. A change that older servers must not miss raises [Format].
//   - Size and digest of each archive are signed, so an archive of another release cannot take its place.
//   - Texts are cleaned of control characters when they are read.
package feed
