package main

import (
	"strings"
	"testing"
)

// Fleet members cannot query each other. Still, the first status that shows the run as failed includes the last output
// of the failed binary, also at another member.
func TestOutputOfAFailedBinary(t *testing.T) {
	first, _, others := startFleet(t, 2, quick).firstToHit(dies, v1)
	failed, _ := row(others[0].ends("failed"), first.ID)
	if got := strings.Join(failed.Output, "\n"); !strings.HasSuffix(got, dies.file(v1)) {
		t.Errorf("the output of %s is %q", first.ID, got)
	}
	if others[0].logged(dies.file(v1)) > 0 {
		t.Errorf("it is in the log of %s", others[0].ID)
	}
}
