// Package httpapi offers upgrades over HTTP: a [Handler] for any mux, and a [Client] with
// the same types.
//
//	api, err := httpapi.New(httpapi.Config{Upgrader: orchestrator, Authorize: allowed})
//	mux.Handle("/api/v3/", api)
//
// Authorize decides who may do what, see [Right]. docs/http.md has the permissions of the routes,
// how to wait for a change, and the limits on requests.
//
// Paths, methods, statuses and bodies are those that clients of Digital Rebar Provision's
// self-upgrade use, such as drpcli. There are also keys, headers and routes beyond them, which
// such clients ignore.
//
// # Parameters
//
// openapi.yaml, which the handler also serves, lists the query parameters and the JSON body of every request. The
// parameters replace (of an upload) and now (of a rollback) also require RightAbort, and probe requires RightRun.
//
// status takes the header Accept: application/vnd.leaderlast.status+json in place of view=2. A
// body POSTed to check or plan is the archive.Head of an archive that is not here yet, at most
// 2 MiB.
//
// A request that changes something, a check and a plan are refused if they have an option or a body that is not read, an
// option twice that may not be repeated, or a query that does not parse. token and access_token are left to Authorize.
//
// A request that changes something takes the caller's note in the headers Upgrade-Reason and Upgrade-Local-User: one line
// each, of at most 200 and 64 bytes, as percent-encoded UTF-8. The reply confirms it with Upgrade-Note: 1.
//
// # Uploads
//
// The body is the archive itself, sent as application/octet-stream, as zip, as gzip, or without
// a type. Its length may be unknown, and it is never held in memory. One upload is accepted at
// a time.
//
// Authorisation, type and announced size are checked before the first byte is read. So a client
// that sends Expect: 100-continue (RFC 9110, 10.1.1) is refused before it sends any.
//
// # Replies
//
// Every reply has Content-Type: application/json, also without a body, because drpcli takes any
// other type for an error. The one exception is an archive that another member fetches: it is
// application/octet-stream, and may be asked for from any byte on (Range, RFC 9110, 14.2).
//
// Replies must not be stored (Cache-Control: no-store).
//
// Requests without a body may be repeated, except POST restart. Clients do that when a reply was lost.
//
// # Errors
//
// Every error is an [Error] object, also for unknown paths and panics. Its Type is an api.Kind,
// which decides the status:
//
//	Invalid      422    Conflict     409    Busy         429, Retry-After
//	Short        400    NotReady     409    Unavailable  503
//	Untrusted    403    TooLarge     413    Unsupported  501
//	Forbidden    403    NoSpace      507
//	NotFound     404
//
// A few Reasons have a status of their own: BadNote 400, Unauthenticated 401, MethodNotAllowed 405,
// UploadStalled and UploadTooSlow 408, MediaType 415, RangeNotSatisfiable 416,
// ReplicationIncomplete 504. If the server failed, and did not refuse, the Type is Internal and
// the status 500. If there is no such profile, the Type is "GET", as in the reference product.
//
// # Following a run
//
// [Client.Watch] follows a run, also while the server that it asks restarts. It yields each line
// of the transcript once and in order. In a cluster it goes on through the other members.
package httpapi
