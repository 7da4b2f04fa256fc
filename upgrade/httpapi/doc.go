// Package httpapi offers upgrades over HTTP: a [Handler] for any mux, and a [Client] with
// the same types.
//
//	api, err := httpapi.New(httpapi.Config{Upgrader: orchestrator, Authorize: allowed})
//	mux.Handle("/api/v3/", api)
//
// Authorize decides who may do what, see [Right]. docs/http.md has the routes, with their rights
// and answers, how to wait for a change, and the limits on requests.
//
// Paths, methods, statuses and bodies are those that clients of Digital Rebar Provision's
// self-upgrade use, such as drpcli. There are also keys, headers and routes beyond them, which
// such clients ignore.
//
// # Parameters
//
// A request is named by the last part of its path; legacy is POST system/upgrade. In the query:
//
//	stage, legacy                      sha256=HEX      digest of the body; Content-Digest does the same
//	run                                plan=ID         start only this plan
//	stage, legacy                      skip=ID         go on without this check, here and in the run; may be repeated
//	run, retry, rollback, check, plan  skip=ID         go on without this check; may be repeated
//	run, retry, rollback, check, plan  allow-outage=1  although nobody can write while a member restarts
//	check, plan                        probe=1         start the new program of what is staged once on each member, as a run does first; takes the right run
//	stage, run, retry, rollback,       forget=MEMBER   gone for good, not waited for; may be repeated
//	check, plan
//	stage, check                       replace=RUN     take the place of what is staged as that run, unless it has begun; stage takes the right abort too
//	rollback                           now=1           cancel a run that works first; takes the right abort too
//	rollback                           to=VERSION      refuse if it would go to another version
//	rollback                           restore-data=1  replace the data by their copy, and put them aside
//	plan                               bake-time=1h    as bake_time_ns of run
//	check, plan                        waves=1,5%25    as in the rollout of run; also by-zone=1, max-down=N and max-failures=N
//	status                             view=2          api.Status in place of the profile
//
// Some requests take a JSON body in place of the query:
//
//	run              {"plan":"ID","skip":["ID"],"forget":["MEMBER"],"allow_outage":true,"pause_after":1}
//	run              also "bake_time_ns":3600000000000; negative for none
//	latest           {"version":"VERSION","skip":["ID"],"forget":["MEMBER"]}
//	retry, rollback  {"skip":["ID"],"forget":["MEMBER"],"allow_outage":true}
//	rollback         also "now":true, "to":"VERSION" and "restore_data":true
//	run, rollback    also "rollout":{"waves":"1,5%,25%","by_zone":true,"max_down":"10%","max_failures":3}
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
// Requests without a body may be repeated. Clients do that when a reply was lost.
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
