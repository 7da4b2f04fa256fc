// Package preview words what a rollback would do, for the commands and the status page. It is pure.
//
// The server rehearses the request, and passes the [Decision] to [Rollback]. A server of library version 0.7.0 has no
// rehearsal, so the commands [Estimate] the decision from its status.
//
// The texts contain names and versions as the members report them. Whoever displays them must escape them.
package preview
