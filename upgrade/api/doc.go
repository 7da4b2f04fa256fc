// Package api declares what the engine, the HTTP API and the commands share: what
// an operator may ask for, what is answered, and the refusals. It is data without
// behaviour, and imports nothing that acts. What is in a Status is filled in by the files
// status.go of packages upgrade and upgrade/internal/state/decide, a CheckReport by check.go.
//
// Start with Status, which tells how far an upgrade is, and Refusal, the "no" with
// a name. A program that only talks to servers needs this package and httpapi, and
// not the engine.
package api
