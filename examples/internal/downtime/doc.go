// Package downtime tests that a restart costs clients nothing: beside long requests, during the warm-up of a hand-over,
// while its new process steps aside, and after a hang. The tests upgrade the server of package testapp.
package downtime
