package staging_test

import (
	"flag"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/proctest"
)

var full = flag.Bool("staging.full", false, "the cases that wait for a long limit")

func TestMain(m *testing.M) {
	flag.Parse()
	proctest.Overlap(6)
	os.Exit(m.Run())
}

// long skips a test that takes many seconds, unless -staging.full or -run asks for it.
func long(t *testing.T) {
	t.Helper()
	if !*full && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("takes many seconds: name it by -run, or try -staging.full")
	}
}
