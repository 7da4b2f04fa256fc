package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// table returns the routes with a fixed path.
func (h *Handler) table() map[string]resource {
	read := []Right{RightStatus}
	at := func(model, key string, methods map[string]endpoint) resource {
		return resource{model: model, key: key, methods: methods}
	}
	get := func(e endpoint) resource { return at("system", "upgrade", map[string]endpoint{http.MethodGet: e}) }
	post := func(e endpoint) resource { return at("system", "upgrade", map[string]endpoint{http.MethodPost: e}) }
	action := func(serve func(*call) (reply, error), in *inputs, rights ...Right) resource {
		return post(endpoint{rights: rights, serve: serve, inputs: in, changes: true})
	}
	bare := &inputs{}
	with := func(scope rollout.Scope, query ...string) *inputs { return &inputs{scope, query, true} }
	upload := with(rollout.Stage, "sha256", "replace")
	run := with(rollout.Start)
	retry := with(rollout.Retry)
	rollback := with(rollout.Rollback)
	checkMethods := func(serve func(*call) (reply, error)) map[string]endpoint {
		scope := rollout.Check | rollout.Plan
		query := []string{"probe", "replace"}
		return map[string]endpoint{
			http.MethodGet:  {rights: read, serve: serve, inputs: &inputs{scope: scope, query: query}},
			http.MethodPost: {rights: read, serve: serve, inputs: with(scope, query...)}}
	}
	latest := h.subscribed(h.latest, RightStage, RightRun)
	auto := h.subscribed(h.auto, RightStage, RightRun)
	latest.inputs = with(rollout.Latest)
	latest.changes = true
	auto.inputs = with(rollout.Auto)
	auto.changes = true
	return map[string]resource{
		"system/upgrade": action(h.legacy, upload, RightStage, RightRun),
		"system/upgrade/stage": at("system", "upgrade", map[string]endpoint{
			http.MethodPost:   {rights: []Right{RightStage}, serve: h.stage, inputs: upload, changes: true},
			http.MethodDelete: {rights: []Right{RightAbort}, serve: h.unstage, inputs: bare, changes: true}}),
		"system/upgrade/run":  action(h.run, run, RightRun),
		"system/upgrade/exec": action(h.exec, bare, RightRun),
		"system/upgrade/pause": post(endpoint{rights: []Right{RightAbort}, serve: h.pause, inputs: bare,
			changes: true, altRight: RightRun}),
		"system/upgrade/resume":   action(h.resume, bare, RightRun),
		"system/upgrade/retry":    action(h.retry, retry, RightRun),
		"system/upgrade/rollback": action(h.rollback, rollback, RightRun),
		restartPath: at("system", "upgrade", map[string]endpoint{
			http.MethodPost: {rights: []Right{RightRun}, serve: h.restart, inputs: with(0), changes: true},
			http.MethodDelete: {rights: []Right{RightAbort}, serve: h.cancelRestart, changes: true,
				inputs: &inputs{query: []string{"id"}}}}),
		drainPath:               action(h.drain, with(0), RightRun),
		"system/upgrade/commit": action(h.commit, bare, RightRun),
		"system/upgrade/schema-unchanged": at("system", "upgrade", map[string]endpoint{
			http.MethodPost: {rights: []Right{RightAbort, RightRun}, serve: h.schemaUnchanged, changes: true,
				inputs: &inputs{query: []string{"version"}}}}),
		"system/upgrade/status": at("profiles", tracking.ProfileName, map[string]endpoint{
			http.MethodGet: {rights: read, serve: h.status}}),
		"system/upgrade/history":       get(endpoint{rights: read, serve: h.history}),
		"system/upgrade/check":         at("system", "upgrade", checkMethods(h.check)),
		"system/upgrade/plan":          at("system", "upgrade", checkMethods(h.plan)),
		"system/upgrade/available":     post(h.subscribed(h.available, RightStatus)),
		"system/upgrade/latest":        post(latest),
		"system/upgrade/auto":          post(auto),
		"system/upgrade/openapi.yaml":  get(endpoint{rights: read, serve: h.describe}),
		"system/upgrade/peer/report":   get(endpoint{rights: []Right{RightPeer}, serve: h.peerReport}),
		"system/upgrade/peer/check":    post(endpoint{rights: []Right{RightPeer}, serve: h.peerCheck}),
		"system/upgrade/peer/look":     post(endpoint{rights: []Right{RightPeer}, serve: h.peerLook}),
		"system/upgrade/peer/question": post(endpoint{rights: []Right{RightPeer}, serve: h.peerQuestion}),
		"system/upgrade/peer/feed": at("system", "upgrade", map[string]endpoint{
			http.MethodGet: h.subscribed(peerFeed, RightPeer), http.MethodPost: h.subscribed(peerFeed, RightPeer)}),
		"system/upgrade/peer/bake": at("system", "upgrade", map[string]endpoint{
			http.MethodDelete: h.subscribed(peerEndBake, RightPeer)}),
		"profiles": at("profiles", "", map[string]endpoint{
			http.MethodGet: {rights: read, serve: h.profiles}}),
	}
}

// resource returns the resource at path. For an unknown path, it has no methods, but a model and key for the error.
func (h *Handler) resource(path string) resource {
	if res, ok := h.routes[path]; ok {
		return res
	}
	if strings.HasPrefix(path, peerBlobs) {
		return resource{model: "system", key: "upgrade", methods: map[string]endpoint{
			http.MethodGet: {rights: []Right{RightPeer}, serve: h.peerBlob}}}
	}
	model, rest, _ := strings.Cut(path, "/")
	name, rest, deep := strings.Cut(rest, "/")
	res := resource{model: model, key: name}
	if model != "profiles" || name == "" {
		return res
	}
	serve := h.profile
	switch {
	case !deep:
	case rest == "params":
		serve = h.params
	case strings.HasPrefix(rest, "params/"):
		serve = h.param
	default:
		return res
	}
	res.methods = map[string]endpoint{http.MethodGet: {rights: []Right{RightStatus}, serve: serve}}
	return res
}

// allow returns the value of the Allow header for r.
func (r resource) allow() string {
	var names []string
	for m := range r.methods {
		names = append(names, m)
		if m == http.MethodGet {
			names = append(names, http.MethodHead)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
