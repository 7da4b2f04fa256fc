// Package traffic counts the requests of a server by route, and reads the resource usage of the process. Package
// restart feeds a Meter, and the canary analysis of the engine reads it once a second.
//
// # Results
//
// A stream is a response that the handler has flushed, or a hijacked connection such as a WebSocket.
//
// These requests are successful:
//
//   - The server sends a whole response with 2xx or 304, or a redirect of a method other than GET or HEAD.
//   - A stream begins. Its route then works for as long as the stream is open.
//   - A gRPC or Connect call reaches the client's deadline after a message.
//
// These have failed:
//
//   - The status is 5xx, the handler panics or calls runtime.Goexit, or it reports an error other than fs.ErrInvalid.
//   - Less is sent than Content-Length declares, as also happens if a write would exceed it.
//   - The write deadline expires, or less than 1 ms of it is left when the handler returns.
//   - The server closes the connection during a write.
//   - The server aborts a stream in one of those ways, except during a drain.
//   - The client leaves before any of the response is sent, as it does if the handler hangs or never flushes.
//   - The client leaves a stream that has written a body, and has sent none of it.
//   - The body does not decode as its Content-Encoding declares.
//   - The gRPC status is UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE or DATA_LOSS.
//   - A gRPC or Connect call reaches its deadline before any message, or its client leaves in the last fifth of that
//     time.
//
// These are rejected:
//
//   - The status is 4xx or any other 3xx, or the handler reports fs.ErrInvalid.
//   - The client breaks off its upload, and the handler then fails.
//   - The gRPC status is any other error. UNAUTHENTICATED is like 401.
//
// The status alone decides if the upload exceeds ReadTimeout, and if the client leaves during the response, even if the
// handler then panics.
//
// For 10 s after an abort, new streams on that route count only once some response there is complete or has lasted
// 10 s. Otherwise a release that aborts every stream would still succeed in every second.
//
// # Unsent and undecodable bodies
//
// These rules apply to 2xx responses, except for HEAD, 204 and 206.
//
// A body is unsent until it is flushed or exceeds the buffers of net/http: 4 KiB, or 7.5 KiB for an event stream over
// HTTP/1. A flush of nothing but a gzip header sends none of it. A stream that has held its whole body for over 5 s
// does not count as open, and has the effect of an abort. A stream that has written nothing is idle, and works.
//
// The codings gzip and deflate are checked in the response that is inspected, and after a failure in the next 100
// encoded responses of that route. A check reads up to 64 KiB, decodes up to 1 MiB, and is given up at a flush after
// 5 s. Bytes after the end of the encoded data are ignored. A missing end is a failure only if the body is complete:
// not if those limits, the client or a drain have cut it, and not in an event stream.
//
// # Dropped connections
//
// A connection is dropped if its TLS handshake fails, if the client speaks TLS or HTTP/2 and the server does not, or if
// the server closes it within a second and without a response, as with a ReadHeaderTimeout of 5 ns. Dropped connections
// count only until the first request reaches the new binary, and only for TLS or plain HTTP if the previous binary
// served that. On a listener that is not the library's, only failed TLS handshakes are seen.
//
// Nothing is counted in these cases:
//
//   - The client connects and leaves, or stays silent until a longer timeout.
//   - net/http itself responds, with 400, 417, 431, 501 or 505, or to "OPTIONS *".
//   - A later request on a connection times out in its header, or HTTP/2 refuses a stream or a cipher.
//
// # Routes
//
// Only a successful request creates a route, so unknown paths cannot fill the table. Until then a request counts as
// Other.
//
//   - The router's pattern is used if Request.Pattern has it: "GET /users/{name}". A pattern that matches every path is
//     not used. Neither is one that may hide another router: "/api/", or "/api/{rest...}" without a method. Middleware
//     that copies the request, such as http.TimeoutHandler, hides the pattern.
//   - Each RPC method is a route: "POST /shop.v1.Orders/CreateCheckoutSession". A service is recognized by a lower-case
//     package and a capitalized name, or by the ending "Service". The methods of other services may be merged, like
//     words, and so may paths of more than about 125 bytes.
//   - Otherwise the route is learned from the path, up to eight segments. Numbers, tokens and file names with a hash
//     become ":id" at once. The reader finds further variables, and passes them to Merge: words become "*" when one
//     position has had more than 32, or 12 that were each used once and at different times. In a full table, more than
//     8 suffice. Busy words stay routes of their own.
//
// The table has 128 routes. A route that has worked is dropped only to make space, after ten idle minutes. So the
// baseline includes requests that clients send only after a restart, such as subscriptions and logins.
//
// Watch counts the same requests a second time, by the routes of another process.
//
// # Files
//
//	meter.go                 the Meter; start here
//	pending_requests.go      a request from its beginning to its result, and how it creates a route
//	route_counts.go          the counters of one route
//	route_table.go           finding the route of a path
//	path_shapes.go           the names of routes
//	http.go                  an HTTP request, with the wrappers of response_writer.go and request_body.go
//	response_outcome.go      the result of an HTTP request
//	unsent_bytes.go          bodies that stay in the buffers of net/http
//	content_encoding.go      bodies that do not decode
//	rpc.go                   the names, deadlines and statuses of RPCs
//	content_inspection.go    sampling one response per route and second
//	content_hashes.go        what is kept of that response
//	json.go                  the scanner for JSON
//	health_checks.go         requests that are not traffic
//	tally.go                 counting health checks, and failures that have no route
//	resource_usage.go        resource usage
package traffic
