package release

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// An interrupt may arrive after the last step that notices one.
func TestFeedIsNotWrittenAfterAnInterrupt(t *testing.T) {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	config := publish.Config{Dir: t.TempDir(), Product: "provd", Keys: []archive.PrivateKey{key}, New: true}
	folder, err := publish.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()

	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	err = saveFeed(ctx, &Session{OnInterrupt: func(...string) {}}, folder)

	_, statErr := os.Stat(folder.Path())
	if !errors.Is(err, context.Canceled) || !errors.Is(statErr, fs.ErrNotExist) {
		t.Errorf("got %v, and for the feed %v; want the interrupt, and no feed", err, statErr)
	}
}
