package crashlog

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/secret"
)

func TestOutputOmitsClientsAndTheirPaths(t *testing.T) {
	log := "starting\nworst route " + secret.LogOnly + ": route=/share/s3cret\nrolling back\n"
	if got, want := Lines([]byte(log)), []string{"starting", "rolling back"}; !slices.Equal(got, want) {
		t.Errorf("Lines = %q, want %q", got, want)
	}
}
