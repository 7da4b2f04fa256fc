package release

import (
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestKeysAreFoundOnceAtEveryOffset(t *testing.T) {
	tiertest.Slow(t)
	secret, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Fields(secret.Public().Text())
	key := lines[len(lines)-1]
	shortOfAsset := strings.Repeat("a", maxKeyRun-len(key)-1)

	tests := []struct {
		name        string
		text        string
		wantOutside bool
	}{
		{name: "alone", text: key, wantOutside: true},
		{name: "after words", text: shortOfAsset + key, wantOutside: true},
		{name: "before words", text: key + shortOfAsset, wantOutside: true},
		{name: "at the end of an asset", text: "a" + shortOfAsset + key, wantOutside: false},
		{name: "at the start of an asset", text: key + shortOfAsset + "a", wantOutside: false},
	}

	// These offsets put the text at the start, and on both sides of the end of the first window.
	offsets := []int{0, 1}
	for offset := keyWindow - 3*maxKeyRun; offset <= keyWindow+1; offset++ {
		offsets = append(offsets, offset)
	}
	zeros := strings.Repeat("\x00", keyWindow+1)

	for _, test := range tests {
		for _, offset := range offsets {
			for _, after := range []int{0, maxKeyRun} {
				found, err := keysIn(strings.NewReader(zeros[:offset] + test.text + zeros[:after]))
				once := slices.Equal(found.ids, []string{secret.ID()})
				if err != nil || !once || found.outsideAssets != test.wantOutside {
					t.Fatalf("%s, between %d and %d other bytes: found %+v, %v", test.name, offset, after, found, err)
				}
			}
		}
	}
}

func TestKeysOfAnUnreadableBinary(t *testing.T) {
	if _, err := keysIn(iotest.ErrReader(iotest.ErrTimeout)); err != iotest.ErrTimeout {
		t.Errorf("got %v, want the error of the reader", err)
	}
}
