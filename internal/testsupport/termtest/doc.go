// Package termtest is a terminal for tests. A Screen shows what was written to it, and fails the test on anything that
// the commands never write. Run runs a real program on one. Runbook compares what it shows with docs/operating.md.
package termtest
