package httpapi

import (
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// headerRun is the response header with the ID of the run that a request started, or found in progress.
const headerRun = "Upgrade-Run"

const (
	maxHead    = 2 << 20 // maximum size of an encoded archive.Head
	maxOptions = 64 << 10
	smallTotal = time.Minute // time limit for reading a JSON body
)

// run serves POST run, which starts the upgrade to the staged release.
func (h *Handler) run(c *call) (reply, error) {
	o, err := h.runOptions(c, rollout.Start)
	if err != nil {
		return reply{}, err
	}
	return h.start(c, o.ForStart())
}

// start starts the upgrade to the staged release, logs the change, and responds with the run's ID.
func (h *Handler) start(c *call, o api.StartOptions) (reply, error) {
	run, err := h.c.Upgrader.Start(c.r.Context(), o)
	if err != nil {
		return reply{}, err
	}
	h.logChange(c, "started", "run", run, "plan", o.Plan, "skip", o.Skip, "allow_outage", o.AllowOutage,
		"forget", o.Forget, "pause_after", o.PauseAfter, "rollout", rollout.Flags(o.Rollout))
	return runReply(run), nil
}

// runReply returns a 202 response with the run's ID in a header.
func runReply(run string) reply {
	rep := emptyReply(http.StatusAccepted)
	rep.header[headerRun] = run
	return rep
}

// commit serves POST commit, which makes an upgrade permanent: the members delete their previous binaries.
func (h *Handler) commit(c *call) (reply, error) {
	if err := h.c.Upgrader.Commit(c.r.Context(), api.CommitOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "committed")
	return emptyReply(http.StatusNoContent), nil
}

func (h *Handler) pause(c *call) (reply, error) {
	if err := h.c.Upgrader.Pause(c.r.Context(), api.PauseOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "paused")
	return emptyReply(http.StatusNoContent), nil
}

func (h *Handler) resume(c *call) (reply, error) {
	if err := h.c.Upgrader.Resume(c.r.Context(), api.PauseOptions{By: c.by}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "resumed")
	return emptyReply(http.StatusNoContent), nil
}

// exec serves POST exec, for compatibility with the product Digital Rebar Provision, whose leader uses it to upgrade
// one member. Members of this library never command each other, so exec starts the upgrade of all members, unless the
// staged release is already running.
func (h *Handler) exec(c *call) (reply, error) {
	installed, err := h.c.Upgrader.Internal().Installed(c.r.Context())
	if err != nil {
		return reply{}, err
	}
	if installed {
		return emptyReply(http.StatusNoContent), nil
	}
	return h.start(c, api.StartOptions{By: c.by, Note: c.note})
}

// unstage serves DELETE stage, which discards the uploaded release and cancels any upgrade or rollback in progress.
func (h *Handler) unstage(c *call) (reply, error) {
	if err := h.c.Upgrader.Unstage(c.r.Context(), api.UnstageOptions{By: c.by, Note: c.note}); err != nil {
		return reply{}, err
	}
	h.logChange(c, "unstaged")
	return emptyReply(http.StatusNoContent), nil
}

// schemaUnchanged serves the operator's declaration that a failed database migration changed nothing, which lets
// members on the older version serve again.
func (h *Handler) schemaUnchanged(c *call) (reply, error) {
	o := api.UnstageOptions{By: c.by, Note: c.note, SchemaUnchanged: c.r.URL.Query().Get("version")}
	if o.SchemaUnchanged == "" {
		return reply{}, badRequest("version is missing; it names the release whose migration has failed")
	}
	if err := h.c.Upgrader.Unstage(c.r.Context(), o); err != nil {
		return reply{}, err
	}
	h.logChange(c, "declared the schema unchanged", "version", o.SchemaUnchanged)
	return emptyReply(http.StatusNoContent), nil
}
