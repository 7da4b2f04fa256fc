// Package httpapi provides the HTTP API for upgrades: a [Handler] to mount on any mux, and a [Client] that calls it.
//
//	api, err := httpapi.New(httpapi.Config{Upgrader: orchestrator, Authorize: allowed})
//	mux.Handle("/api/v3/", api)
//
// [Config.Authorize] grants permissions; see [Right]. docs/reference/http.md describes the permissions of each route,
// long polling, and request limits.
//
// The API is compatible with clients of Digital Rebar Provision's self-upgrade API, such as drpcli. It adds JSON keys,
// headers and routes, which those clients ignore.
//
// # Parameters
//
// openapi.yaml, which the handler also serves, lists the query parameters and the JSON body of every request. The
// parameters replace (of an upload) and now (of a rollback) also require [RightAbort], and probe requires [RightRun].
//
// The status route accepts the header Accept: application/vnd.leaderlast.status+json instead of view=2. To check or
// plan an archive before uploading it, POST its archive.Head, of at most 2 MiB, to check or plan.
//
// State-changing requests, checks and plans are refused if they have an unknown option, an unexpected body, a repeated
// single-valued option, or a malformed query. The parameters token and access_token are always allowed, for Authorize.
//
// State-changing requests accept an audit note in the headers Upgrade-Reason (at most 200 bytes) and Upgrade-Local-User
// (64 bytes). Each is one line of percent-encoded UTF-8. The response acknowledges the note with Upgrade-Note: 1.
//
// # Uploads
//
// The body is the archive itself, sent as application/octet-stream, as zip, as gzip, or without a type. Its length may
// be unknown, and it is never held in memory. One upload is accepted at a time.
//
// Authorization, content type and declared size are checked before the body is read. A client that sends Expect:
// 100-continue (RFC 9110, 10.1.1) therefore learns of such a refusal before it sends any data.
//
// # Responses
//
// API responses have Content-Type: application/json even without a body, because drpcli treats any other type as an
// error. The exception is an archive that another member downloads, which is application/octet-stream and supports
// Range requests (RFC 9110, 14.2).
//
// Responses must not be cached (Cache-Control: no-store).
//
// Requests without a body are safe to repeat after a lost response, except POST restart.
//
// # Errors
//
// Every error response is an [Error] object, even for unknown paths and panics. Its Type is an upgrade.Kind, which
// determines the status:
//
//	Invalid    422    Conflict  409    Busy         429, Retry-After
//	Short      400    NotReady  409    Unavailable  503
//	Untrusted  403    TooLarge  413    Unsupported  501
//	Forbidden  403    NoSpace   507
//	NotFound   404
//
// A few reasons override the status: BadNote 400, Unauthenticated 401, MethodNotAllowed 405, UploadStalled and
// UploadTooSlow 408, MediaType 415, RangeNotSatisfiable 416, ReplicationIncomplete 504. An internal failure has the
// Type Internal and the status 500. A missing profile has the Type "GET", as in Digital Rebar Provision.
//
// # Following a run
//
// [Client.Watch] follows an upgrade or rollback across server restarts. It yields each line of the run's event log (the
// transcript) once and in order. In a cluster, it fails over to other members.
package httpapi
