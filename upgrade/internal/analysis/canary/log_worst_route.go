package canary

import "github.com/leaderlast/leaderlast/internal/secret"

// logRoute logs the request route that regressed most in a degraded or failed result, once.
func (a *Analyzer) logRoute() {
	var route string

	a.mu.Lock()
	c := a.current
	unlogged := c != nil && c.isBad() && c.Route != c.logged
	if unlogged && a.mayLogRoute() {
		route = c.Route
		c.logged = c.Route
	}
	a.mu.Unlock()

	if route != "" {
		a.c.Log.Warn("worst route in canary analysis "+secret.LogOnly, "version", c.Version, "route", route)
	}
}

// mayLogRoute reports whether the name of a route, which may contain secrets, would stay in this member's log. The
// caller holds a.mu.
func (a *Analyzer) mayLogRoute() bool {
	inFleet := a.c.Cluster == nil
	if !inFleet {
		return true
	}

	// A fleet copies a failed binary's log into the record. A member therefore logs the route only from the restored
	// binary after a rollback, or after the new binary is accepted.
	return a.current.restored || a.c.Started.Journal.Now().Confirmed
}
