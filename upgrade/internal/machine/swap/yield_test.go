package swap

import (
	"bytes"
	"io"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/schedtest"
)

func TestCopyYieldsToApplication(t *testing.T) {
	if _, err := copyAndHash(t.Context(), io.Discard, schedtest.NewApp(t), schedtest.Steps); err != nil {
		t.Fatal(err)
	}
}

func TestComparisonYieldsToApplication(t *testing.T) {
	zeros := bytes.NewReader(make([]byte, schedtest.Steps))
	if same, err := sameBytes(t.Context(), schedtest.NewApp(t), zeros); !same || err != nil {
		t.Fatalf("same: %v, %v", same, err)
	}
}
