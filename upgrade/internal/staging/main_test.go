package staging_test

import (
	"flag"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/proctest"
)

func TestMain(m *testing.M) {
	flag.Parse()
	proctest.Overlap(6)
	os.Exit(m.Run())
}
