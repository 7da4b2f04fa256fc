package main

import (
	"strings"
	"testing"
)

// Members of a fleet cannot ask each other. Another one has the last lines of a failed program all the same, in the first
// status that says that the run has failed.
func TestOutputOfAFailedProgram(t *testing.T) {
	first, _, others := startFleet(t, 2, quick).firstToSuffer(dies, v1)
	failed, _ := row(others[0].ends("failed"), first.ID)
	if got := strings.Join(failed.Output, "\n"); !strings.HasSuffix(got, dies.file(v1)) {
		t.Errorf("the output of %s is %q", first.ID, got)
	}
	if others[0].logged(dies.file(v1)) > 0 {
		t.Errorf("it is in the log of %s", others[0].ID)
	}
}
