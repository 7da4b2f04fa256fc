package httpapi

import (
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// check responds with the results of the prerequisite checks of an upgrade, redacted for read-only callers.
func (h *Handler) check(c *call) (reply, error) {
	report, err := runCheck(h, c, h.c.Upgrader.Check)
	if err != nil {
		return reply{}, err
	}
	report.Checks = h.checksFor(c.r, foldChecks(report))
	return confirmRollout(c, jsonReply(http.StatusOK, report)), nil
}

// plan responds with a preview of what an upgrade would do, redacted for read-only callers.
func (h *Handler) plan(c *call) (reply, error) {
	report, err := runCheck(h, c, h.c.Upgrader.Plan)
	if err != nil {
		return reply{}, err
	}
	report.Problems = h.checksFor(c.r, report.Problems)
	if len(report.Data) > 0 && !h.mayRun(c.r) { // these lines contain the path of the data
		report.Data = []string{redactedNotice}
	}
	return confirmRollout(c, jsonReply(http.StatusOK, report)), nil
}

// checkOptions parses the options of a check or plan request. The body of a POST may hold an archive's head (its
// manifest, signatures and file list), so that the archive can be checked before it is uploaded.
func (h *Handler) checkOptions(c *call) (api.CheckOptions, error) {
	sent, err := h.runOptions(c, rollout.Check|rollout.Plan)
	options := sent.ForCheck()
	if err != nil {
		return options, err
	}

	query := c.r.URL.Query()
	options.Replace = query.Get("replace")
	options.Installed, err = boolParam(query, "installed")
	if err != nil {
		return options, err
	}
	wantsProbe, err := boolParam(query, "probe")
	if err != nil {
		return options, err
	}

	// A probe executes the new binary, so it is only for members and for callers who may start an upgrade.
	fromMember := strings.HasPrefix(c.path, peerRoutes)
	if wantsProbe {
		options.Probe = fromMember || h.mayRun(c.r)
	}

	if c.r.Method != http.MethodPost || c.r.ContentLength == 0 {
		return options, nil
	}
	keys := rejectUnknownKeys
	if fromMember {
		keys = ignoreUnknownKeys // the member may run a newer version
	}
	options.Head = new(archive.Head)
	return options, h.decode(c, maxHead, options.Head, keys)
}
