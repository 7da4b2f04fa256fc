package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/schedtest"
)

// A member that fetches as fast as the archive is read never makes the sender wait.
func TestSendingYieldsToTheApplication(t *testing.T) {
	src := struct {
		io.ReadCloser
		io.Seeker
	}{ReadCloser: io.NopCloser(schedtest.NewApp(t))}
	s := &streamBody{src: src, size: schedtest.Steps}
	new(Handler).stream(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil), s)
}
