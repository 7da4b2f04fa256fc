package httpapi

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// table returns the routes with a fixed path.
func (h *Handler) table() map[string]resource {
	routes := h.actionRoutes()
	maps.Copy(routes, h.readRoutes())
	maps.Copy(routes, h.memberRoutes())
	return routes
}

// actionRoutes returns the routes with which an operator changes state.
func (h *Handler) actionRoutes() map[string]resource {
	none := &inputs{}
	ownBody := &inputs{body: true}
	upload := &inputs{scope: rollout.Stage, query: []string{"sha256", "replace"}, body: true}
	restartID := &inputs{query: []string{"id"}}
	version := &inputs{query: []string{"version"}}

	pause := changeEndpoint(h.pause, none, RightAbort)
	pause.altRight = RightRun
	latest := changeEndpoint(withoutWriteTimeout(h.latest), optionsOf(rollout.Latest), RightStage, RightRun)
	auto := changeEndpoint(withoutWriteTimeout(h.auto), optionsOf(rollout.Auto), RightStage, RightRun)

	// The preview changes nothing, but starts the previous binaries. It has a path of its own, because an older server
	// must not take it for the request.
	planRollback := endpoint{rights: []Right{RightRun}, serve: h.planRollback, inputs: optionsOf(rollout.Rollback)}

	return map[string]resource{
		"system/upgrade": onPost(changeEndpoint(h.stageAndStart, upload, RightStage, RightRun)),
		"system/upgrade/stage": upgradeResource(map[string]endpoint{
			http.MethodPost:   changeEndpoint(h.stage, upload, RightStage),
			http.MethodDelete: changeEndpoint(h.unstage, none, RightAbort),
		}),

		"system/upgrade/run":      onPost(changeEndpoint(h.run, optionsOf(rollout.Start), RightRun)),
		"system/upgrade/exec":     onPost(changeEndpoint(h.exec, none, RightRun)),
		"system/upgrade/pause":    onPost(pause),
		"system/upgrade/resume":   onPost(changeEndpoint(h.resume, none, RightRun)),
		"system/upgrade/retry":    onPost(changeEndpoint(h.retry, optionsOf(rollout.Retry), RightRun)),
		"system/upgrade/rollback": onPost(changeEndpoint(h.rollback, optionsOf(rollout.Rollback), RightRun)),
		"system/upgrade/commit":   onPost(changeEndpoint(h.commit, none, RightRun)),
		"system/upgrade/latest":   onPost(latest),
		"system/upgrade/auto":     onPost(auto),

		"system/upgrade/rollback/plan":    onPost(planRollback),
		"system/upgrade/schema-unchanged": onPost(changeEndpoint(h.schemaUnchanged, version, RightAbort, RightRun)),

		drainPath: onPost(changeEndpoint(h.drain, ownBody, RightRun)),
		restartPath: upgradeResource(map[string]endpoint{
			http.MethodPost:   changeEndpoint(h.restart, ownBody, RightRun),
			http.MethodDelete: changeEndpoint(h.cancelRestart, restartID, RightAbort),
		}),
	}
}

// readRoutes returns the routes that read-only callers may use.
func (h *Handler) readRoutes() map[string]resource {
	read := []Right{RightStatus}

	return map[string]resource{
		"system/upgrade/history":      onGet(endpoint{rights: read, serve: h.history}),
		"system/upgrade/check":        checkResource(h.check, "installed"),
		"system/upgrade/plan":         checkResource(h.plan),
		"system/upgrade/available":    onPost(endpoint{rights: read, serve: withoutWriteTimeout(h.available)}),
		"system/upgrade/openapi.yaml": onGet(endpoint{rights: read, serve: h.describe}),

		"system/upgrade/status": {
			model:   "profiles",
			key:     runstate.ProfileName,
			methods: map[string]endpoint{http.MethodGet: {rights: read, serve: h.status}},
		},
		"profiles": {
			model:   "profiles",
			methods: map[string]endpoint{http.MethodGet: {rights: read, serve: h.profiles}},
		},
	}
}

// memberRoutes returns the routes that other members call.
func (h *Handler) memberRoutes() map[string]resource {
	peer := []Right{RightPeer}
	feed := endpoint{rights: peer, serve: withoutWriteTimeout(h.peerFeed)}

	return map[string]resource{
		"system/upgrade/peer/report":   onGet(endpoint{rights: peer, serve: h.peerReport}),
		"system/upgrade/peer/check":    onPost(endpoint{rights: peer, serve: h.peerCheck}),
		"system/upgrade/peer/look":     onPost(endpoint{rights: peer, serve: h.peerLook}),
		"system/upgrade/peer/question": onPost(endpoint{rights: peer, serve: h.peerQuestion}),
		"system/upgrade/peer/feed": upgradeResource(map[string]endpoint{
			http.MethodGet:  feed,
			http.MethodPost: feed,
		}),
		"system/upgrade/peer/bake": upgradeResource(map[string]endpoint{
			http.MethodDelete: {rights: peer, serve: withoutWriteTimeout(h.peerEndBake)},
		}),
	}
}

// upgradeResource returns a resource whose errors name the model "system" and the key "upgrade".
func upgradeResource(methods map[string]endpoint) resource {
	return resource{model: "system", key: "upgrade", methods: methods}
}

// onGet returns a resource that serves only GET.
func onGet(e endpoint) resource { return upgradeResource(map[string]endpoint{http.MethodGet: e}) }

// onPost returns a resource that serves only POST.
func onPost(e endpoint) resource { return upgradeResource(map[string]endpoint{http.MethodPost: e}) }

// changeEndpoint returns an endpoint that changes state, accepts only the given inputs, and requires all of rights.
func changeEndpoint(serve func(*call) (reply, error), in *inputs, rights ...Right) endpoint {
	return endpoint{rights: rights, serve: serve, inputs: in, changes: true}
}

// optionsOf returns the inputs of a route that accepts the run options of scope, and reads its body itself.
func optionsOf(scope rollout.Scope) *inputs { return &inputs{scope: scope, body: true} }

// checkResource returns the resource for a check or plan. Only its POST has a body, the head of an archive.
// extra lists the query parameters that only this resource has.
func checkResource(serve func(*call) (reply, error), extra ...string) resource {
	read := []Right{RightStatus}
	scope := rollout.Check | rollout.Plan
	query := append([]string{"probe", "replace"}, extra...)

	return upgradeResource(map[string]endpoint{
		http.MethodGet:  {rights: read, serve: serve, inputs: &inputs{scope: scope, query: query}},
		http.MethodPost: {rights: read, serve: serve, inputs: &inputs{scope: scope, query: query, body: true}},
	})
}

// resource returns the resource at path. For an unknown path, it has no methods, but a model and key for the error.
func (h *Handler) resource(path string) resource {
	if res, ok := h.routes[path]; ok {
		return res
	}
	if strings.HasPrefix(path, peerBlobs) {
		return onGet(endpoint{rights: []Right{RightPeer}, serve: h.peerBlob})
	}

	// The remaining routes begin with profiles/NAME.
	model, belowModel, _ := strings.Cut(path, "/")
	name, _, _ := strings.Cut(belowModel, "/")
	res := resource{model: model, key: name}
	if model != "profiles" || name == "" {
		return res
	}

	if serve := h.profileHandler(belowModel); serve != nil {
		res.methods = map[string]endpoint{http.MethodGet: {rights: []Right{RightStatus}, serve: serve}}
	}
	return res
}

// profileHandler returns the function that serves a path below "profiles/", or nil if there is none. The routes are
// NAME, NAME/params and NAME/params/KEY.
func (h *Handler) profileHandler(path string) func(*call) (reply, error) {
	_, subpath, hasSubpath := strings.Cut(path, "/")
	switch {
	case !hasSubpath:
		return h.profile
	case subpath == "params":
		return h.params
	case strings.HasPrefix(subpath, "params/"):
		return h.param
	}
	return nil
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
