// Package api declares the requests, responses and errors that the upgrade engine, the HTTP API and the commands share.
// It contains only data types, so a client needs this package and package httpapi, but not the engine.
//
// Start with [Status], which describes the progress of an upgrade, and [Refusal], the error for a rejected request.
//
// A member is one server of a cluster. A run is one upgrade or rollback of all members, and a turn is one member's part
// of it. The record is the upgrade state that the members share. A fleet is a cluster of identical replicas that
// coordinate through a database. docs/reference/glossary.md defines the other terms.
//
// In the source, a Status is built by status.go in packages upgrade and upgrade/internal/state/decide, and a
// [CheckReport] by check.go in package upgrade.
package api
