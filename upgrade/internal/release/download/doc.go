// Package download gets a feed and its archives from a URL or a directory. It verifies sizes and digests, and no
// signatures.
//
//   - There is no limit on the time of a download, only on silence. Nothing but a buffer is held in memory.
//   - A download goes on where it was cut, also in the next process. Bytes are appended only after a 206 at the right
//     offset; after a 200 it starts over. Each request goes to the original URL, since signed redirects expire.
//   - After Retry-After nothing is asked of the source until then, whoever asks.
//   - Credentials go only to the scheme, host and port of the feed. net/http alone would pass them on to other ports and
//     to subdomains. A redirect from https to http is refused. No error has a query or a password in it.
//   - An archive is looked for beside the feed first, so that a copy of the folder is a mirror. A feed in a directory
//     never leads to a request.
package download
