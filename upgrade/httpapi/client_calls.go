package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// Run starts the upgrade to the staged release, and returns the ID of the run. o.By is ignored, because the server
// identifies the caller.
func (c *Client) Run(ctx context.Context, o api.StartOptions) (string, error) {
	q := queryOf(rollout.Start, rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, Plan: o.Plan})
	body := rollout.Options{Rollout: o.Rollout, PauseAfter: max(o.PauseAfter, 0), BakeTime: o.BakeTime}
	return c.begin(ctx, runRequest("run", q, body))
}

// Retry starts a new run that continues a failed upgrade or rollback, and returns its ID.
func (c *Client) Retry(ctx context.Context, o api.RetryOptions) (string, error) {
	q := queryOf(rollout.Retry, rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage})
	return c.begin(ctx, runRequest("retry", q, rollout.Options{}))
}

// Rollback starts a rollback to the previous version, and returns the ID of that run.
func (c *Client) Rollback(ctx context.Context, o api.RollbackOptions) (string, error) {
	return c.begin(ctx, rollbackRequest("rollback", &o))
}

// PlanRollback returns what Rollback would do, or its refusal. It changes nothing. A server of library version 0.7.0
// refuses with [ReasonNoSuchPath].
func (c *Client) PlanRollback(ctx context.Context, o api.RollbackOptions) (api.RollbackPlan, error) {
	var plan api.RollbackPlan
	answer, err := c.ask(ctx, rollbackRequest("rollback/plan", &o))
	if err != nil {
		return plan, err
	}
	err = answer.decode(&plan)
	return plan, err
}

// rollbackRequest returns the request to route with the options of a rollback.
func rollbackRequest(route string, o *api.RollbackOptions) request {
	q := queryOf(rollout.Rollback,
		rollout.Options{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, To: o.To, Now: o.Now})
	return runRequest(route, q, rollout.Options{Rollout: o.Rollout, RestoreData: o.RestoreData})
}

// runRequest returns the request to route with the options of a run. New options belong in body: a server that does
// not know one then refuses the request, instead of ignoring the option.
func runRequest(route string, query url.Values, body rollout.Options) request {
	q := request{method: http.MethodPost, path: "system/upgrade/" + route, query: query}
	if data, _ := json.Marshal(body); string(data) != "{}" {
		q.body = data
	}
	return q
}

// begin sends q, which starts an upgrade, retry or rollback, and returns the ID of that run.
func (c *Client) begin(ctx context.Context, q request) (string, error) {
	q.changes = true
	a, err := c.ask(ctx, q)
	return a.header.Get(headerRun), err
}

// Commit finalizes an upgrade. The members delete their previous binaries, so rollback is no longer possible.
func (c *Client) Commit(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/commit", changes: true})
	return err
}

// Pause stops further members from starting their upgrade. A member that has already started completes it.
func (c *Client) Pause(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/pause", changes: true})
	return err
}

// Resume continues a paused upgrade or rollback.
func (c *Client) Resume(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/resume", changes: true})
	return err
}

// Unstage discards the staged release, and cancels the upgrade or rollback if one is in progress.
func (c *Client) Unstage(ctx context.Context) error {
	_, err := c.ask(ctx, request{method: http.MethodDelete, path: "system/upgrade/stage", changes: true})
	return err
}

// DeclareSchemaUnchanged declares that the failed database migration of version changed nothing. In a fleet, this
// retracts that version's NoWayBack call, which made the upgrade irreversible, so older members serve again. See
// api.UnstageOptions.
func (c *Client) DeclareSchemaUnchanged(ctx context.Context, version string) error {
	_, err := c.ask(ctx, request{method: http.MethodPost, path: "system/upgrade/schema-unchanged", changes: true,
		query: url.Values{"version": {version}}})
	return err
}

// Check runs the prerequisite checks of an upgrade, and returns their results. It changes nothing.
func (c *Client) Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error) {
	var report api.CheckReport
	return report, c.report(ctx, "system/upgrade/check", o, &report)
}

// Plan returns what an upgrade would do, without starting it.
func (c *Client) Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error) {
	var report api.PlanReport
	return report, c.report(ctx, "system/upgrade/plan", o, &report)
}

// report sends a check or plan request to path, and decodes the response into the value that into points to.
func (c *Client) report(ctx context.Context, path string, o api.CheckOptions, into any) error {
	query := queryOf(rollout.Check|rollout.Plan, rollout.Options{
		Skip:        o.Skip,
		Forget:      o.Forget,
		AllowOutage: o.AllowOutage,
		BakeTime:    o.BakeTime,
		Rollout:     o.Rollout,
	})
	if o.Probe {
		query.Set("probe", "1")
	}
	if o.Replace != "" {
		query.Set("replace", o.Replace)
	}
	if o.Installed {
		query.Set("installed", "1")
	}

	req := request{method: http.MethodGet, path: path, query: query}
	if o.Head != nil {
		head, err := json.Marshal(o.Head)
		if err != nil {
			return fmt.Errorf("httpapi: encode the head of the archive: %w", err)
		}
		req.method = http.MethodPost
		req.body = head
	}

	answer, err := c.ask(ctx, req)
	if err != nil {
		return err
	}
	return answer.decode(into)
}

// Status returns the state of the members and the progress of the current or last upgrade.
//
// If the server lacks a quorum or its database, and no other server has a current status, Status does not retry. It
// returns that server's refusal together with what the server knows, marked as Stale.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	var s api.Status
	a, err := c.askStatus(ctx)
	if stale, ok := a.staleStatus(); ok {
		return stale, err
	}
	if err != nil {
		return s, err
	}
	var has struct{ Status *string }
	if err := a.decode(&has); err == nil && has.Status == nil {
		return s, notTheAPI("what answers is another API: it says %s", excerptOf(a.body))
	}
	return s, a.decode(&s)
}

const statusPath = "system/upgrade/status"

// statusQuery returns the query that makes the status route respond with an api.Status, rather than in its default
// compatibility format.
func statusQuery() url.Values { return url.Values{"view": {"2"}} }
