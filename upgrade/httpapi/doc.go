// Package httpapi offers upgrades over HTTP: a [Handler] for any mux, and a [Client] with
// the same types.
//
//	api, err := httpapi.New(httpapi.Config{Upgrader: orchestrator, Authorize: allowed})
//	mux.Handle("/api/v3/", api)
//
// Authorize decides who may do what, see [Right]. docs/http.md is a shorter description, for
// people who use the API with curl.
//
// Paths, methods, statuses and bodies are those that clients of Digital Rebar Provision's
// self-upgrade use, such as drpcli. There are also keys, headers and routes beyond them, which
// such clients ignore.
//
// # Routes
//
// All routes are below Config.Prefix, which is "/api/v3" unless set. HEAD works wherever GET
// does.
//
//	method    path                        right       success
//	POST      system/upgrade/stage        stage       201 BlobInfo
//	DELETE    system/upgrade/stage        abort       204
//	POST      system/upgrade/run          run         202, header Upgrade-Run
//	POST      system/upgrade/pause        abort *     204
//	POST      system/upgrade/resume       run         204
//	POST      system/upgrade/retry        run         202, header Upgrade-Run
//	POST      system/upgrade/rollback     run         202, header Upgrade-Run
//	POST      system/upgrade/commit       run         204
//	GET       system/upgrade/status       status      200 tracking.Profile, or api.Status
//	GET       system/upgrade/history      status      200 list of tracking.Ending, the latest first
//	POST      system/upgrade              stage, run  201 BlobInfo; one server only
//	POST      system/upgrade/exec         run         202, or 204 if it runs already
//	GET POST  system/upgrade/check        status      200 api.CheckReport
//	GET POST  system/upgrade/plan         status      200 api.PlanReport
//	GET       system/upgrade/             none        200 the status page, with Config.Page
//	GET       system/upgrade/openapi.yaml status      200 these routes in OpenAPI 3.1
//	GET       system/upgrade/peer/report  peer        200 api.PeerReport
//	GET       system/upgrade/peer/blob/D  peer        200 or 206, the archive of digest D
//	POST      system/upgrade/peer/check   peer        200 api.CheckReport of that member alone
//	POST      system/upgrade/peer/look    peer        204
//	GET       profiles                    status      200 list of tracking.Profile
//	GET       profiles/NAME               status      200 tracking.Profile
//	GET       profiles/NAME/params        status      200 its Params
//	GET       profiles/NAME/params/KEY    status      200 the bare value
//
// NAME is tracking.ProfileName.
//
// exec starts the same run as run does, and so upgrades all members. In the reference product
// a leader uses it to have one member replace its program.
//
// * The right run is enough, too: whoever may resume an upgrade may also pause it.
//
// Query parameters:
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
//	status                             view=2          api.Status in place of the profile
//
// Some requests take a JSON body in place of the query:
//
//	run              {"plan":"ID","skip":["ID"],"forget":["MEMBER"],"allow_outage":true,"pause_after":1}
//	retry, rollback  {"skip":["ID"],"forget":["MEMBER"],"allow_outage":true}
//	rollback         also "now":true, "to":"VERSION" and "restore_data":true
//
// status takes the header Accept: application/vnd.leaderlast.status+json in place of view=2. A
// body POSTed to check or plan is the archive.Head of an archive that is not here yet, at most
// 2 MiB.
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
// # Waiting for a change
//
// Answers to GET have an ETag. A request with If-None-Match gets 304 while nothing has changed.
// With Prefer: wait=N (RFC 7240) beside it, the server holds that answer back for up to N
// seconds, at most 60, and answers at once when something changes.
//
// If the server stops or restarts meanwhile, it also answers at once: with 307 to the same
// address, so that clients ask again by themselves, or with 304 to a client that asks for an
// api.Status.
//
// # Limits
//
// Callers with the right run and all others are counted apart, so those who may only look
// cannot lock operators out. The routes of members are not counted.
//
//   - Each of the two groups may have [MaxWaiting] requests that wait for a change.
//   - Those who may only look may have 16 checks and plans under way. Two run at a time.
//
// Past a limit the answer is 429 with [ReasonTooManyWaiting] and Retry-After: 1. A request
// that has a change to report, or does not ask to wait, is answered all the same.
//
// Requests of a group that arrive together share one call of the Upgrader, which begins after
// they have arrived. For those who may only look it is made at most ten times a second.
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
// A few Reasons have a status of their own: Unauthenticated 401, MethodNotAllowed 405,
// UploadStalled and UploadTooSlow 408, MediaType 415, RangeNotSatisfiable 416,
// ReplicationIncomplete 504. If the server failed, and did not refuse, the Type is Internal and
// the status 500. If there is no such profile, the Type is "GET", as in the reference product.
//
// # Following a run
//
// [Client.Watch] follows a run, also while the server that it asks restarts. It yields each line
// of the transcript once and in order. In a cluster it goes on through the other members.
package httpapi
