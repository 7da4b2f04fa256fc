package browsertest

import (
	"bytes"
	"fmt"
	"image/png"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The tests of the status page expect an empty console, and ignore the pictures. So they
// would also pass if neither reached them.
func TestErrorsAndPicturesArrive(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html>
			<button onclick="console.error('it broke'); this.textContent = 'Done'">Go</button>`)
	}))
	t.Cleanup(server.Close)
	b := Start(t, Config{})
	b.Open(server.URL)
	b.Click("Go")
	b.AwaitText("Done")

	b.Size(800, 600, true)
	if size, err := png.DecodeConfig(bytes.NewReader(b.Picture())); err != nil || size.Width != 800 {
		t.Errorf("the picture is %d wide, want 800: %v", size.Width, err)
	}
	if got := b.Errors(); len(got) != 1 || !strings.Contains(got[0], "it broke") {
		t.Errorf("the console has %q", got)
	}
	for _, script := range []string{"undefined", "null", "noSuchFunction()"} {
		if _, err := eval[bool](b, script); err == nil {
			t.Errorf("%s gives no error", script)
		}
	}
}
