package rule

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// unclosedGzip is the reply of a handler that does not close its gzip writer.
func unclosedGzip(w http.ResponseWriter, _ int) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Encoding", "gzip")
	io.WriteString(w, "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff")
}

func TestBodiesThatDoNotDecode(t *testing.T) {
	usual := encoded("gzip", `{"id":1}`)

	// Library version 43dd3320 counted a broken body like any other.
	released := baselineOf(metered(traffic.New(), encoded("br", "")), 100)
	released.Revision = 0

	for name, c := range map[string]struct {
		base Baseline
		want Verdict
	}{
		"after good ones":        {baselineOf(metered(traffic.New(), usual), 100), Failed},
		"as before":              {baselineOf(metered(traffic.New(), unclosedGzip), 100), Fine},
		"after an older library": {released, Fine},
	} {
		stored, _ := json.Marshal(c.base)
		if f, _ := judgeReplies(stored, unclosedGzip); f.Verdict != c.want {
			t.Errorf("%s: %+v, want %d", name, f, c.want)
		}
	}
}
