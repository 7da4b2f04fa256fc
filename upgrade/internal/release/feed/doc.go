// Package feed implements the format of PRODUCT.feed, the signed list of a product's releases. It does no I/O.
//
// The file is JSON, followed by one minisign signature of exactly those bytes for each key. The signatures are in the
// same file so that a cache cannot serve content and signatures from different versions. Line endings and a byte-order
// mark are normalized before verifying and parsing, since git and editors change them.
//
//   - The JSON is parsed only after a trusted signature has been verified. One key is enough, so that one person can
//     withdraw a release in an emergency. Archives still need all their signatures.
//   - Unknown fields are ignored. A change that older servers must not ignore increments [Format].
//   - The size and digest of each archive are signed, so an archive of another release cannot be substituted.
//   - Control characters are removed from texts when the feed is read.
//
// # Fields
//
//	{"feed": 1, "product": "kvd", "serial": 1798295523, "counter_base": 0,
//	 "issued": "2026-12-26T14:32:04Z", "expires": "2027-06-24T14:32:04Z",
//	 "releases": [{"version": "1.4.2", "counter": 1000400029999, "published": "2026-12-26T14:32:04Z",
//	  "channels": ["stable"], "notes": "...", "rollout_hours": 48,
//	  "required": true, "commit": true, "paused": true, "withdrawn": "why",
//	  "embedded_keys": ["8F3A61C2D47B09E5"], "signing_keys": ["8F3A61C2D47B09E5"],
//	  "archives": [{"platforms": ["linux/amd64"], "path": "1.4.2/kvd-1.4.2-linux-amd64.zip",
//	   "url": "https://...", "size": 6779054, "sha256": "..."}]}]}
//
// embedded_keys lists those of the signing_keys that the binary contains. Both are absent if no binary was examined,
// and servers ignore them.
package feed
