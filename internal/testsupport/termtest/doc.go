// Package termtest emulates a terminal for tests. A [Screen] renders output, and fails the test on control sequences
// that the commands should never write. Run runs a real binary on a pseudo-terminal. A [Runbook] compares the output
// with the screens in docs/guides/runbook.md.
package termtest
