// Package download fetches a feed and its archives from a URL or a directory. It verifies sizes and digests, but not
// signatures.
//
//   - A download has an idle timeout but no overall time limit. It holds only one buffer in memory.
//   - An interrupted download resumes, even in a later process. Bytes are appended only after a 206 response at the
//     right offset; a 200 response restarts the download. Each request goes to the original URL, since signed redirects
//     expire.
//   - After a Retry-After header, a [Source] sends no request to that origin until the delay has passed.
//   - Credentials are sent only to the scheme, host and port of the feed. By default, net/http would forward them to
//     other ports and to subdomains. A redirect from https to http is refused. Errors contain no query or password.
//   - An archive is first looked up next to the feed, so any copy of the directory is a mirror. A feed in a local
//     directory never causes a network request.
package download
