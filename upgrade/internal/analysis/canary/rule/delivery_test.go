package rule

import (
	"io"
	"net/http"
	"testing"
)

// unclosedGzip is the reply of a handler that does not close its gzip writer.
func unclosedGzip(w http.ResponseWriter, _ int) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Encoding", "gzip")
	io.WriteString(w, "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff")
}

func TestBodiesThatDoNotDecode(t *testing.T) {
	usual := encoded("gzip", `{"id":1}`)

	tests := map[string]struct {
		base Baseline
		want Verdict
	}{
		"after good ones": {base: baselineOfReplies(usual, 100), want: Failed},
		"as before":       {base: baselineOfReplies(unclosedGzip, 100), want: Fine},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got, _ := judgeReplies(toJSON(tc.base), unclosedGzip)
			wantVerdict(t, got, tc.want)
		})
	}
}
