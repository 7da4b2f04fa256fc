package restart

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// An EventSource gives up for good after any response other than an event stream with the status 200.
func TestInterruptedEventRequestGetsNoOtherResponse(t *testing.T) {
	t.Parallel()
	tiertest.Need(t, tiertest.CI)
	for _, protocol := range []string{overHTTP1, overHTTP2, overH2C} {
		for _, reaction := range []string{"error", "flushed error", "error as events", "nothing"} {
			for _, signal := range []string{"context", "Draining"} {
				t.Run(protocol+", "+reaction+" after "+signal, func(t *testing.T) {
					config := Config{DrainBound: forever, Quiet: forever}
					if signal == "Draining" {
						config.CloseAfter = Never // the context is not cancelled
					}
					s := newTransferServer(t, protocol, config)
					r, _ := http.NewRequest(http.MethodGet, s.url+"/gives-up/"+url.PathEscape(reaction), nil)
					r.Header.Set("Accept", eventStreamType)
					r.URL.RawQuery = signal

					go func() {
						poll(t.Context(), func() bool { return s.serves(r.URL.Path) })
						_, _ = s.Drain(t.Context()) // the end of the test interrupts it
					}()
					if resp, err := s.client.Do(r); err == nil {
						t.Errorf("the client gets %s, of the type %q", resp.Status, mediaType(resp.Header))
					}
				})
			}
		}
	}
}

// givesUp waits for the signal that the query names, and then reacts as the path says.
func (s *transferServer) givesUp(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery == "Draining" {
		<-s.Draining()
	} else {
		<-r.Context().Done()
	}

	switch r.PathValue("reaction") {
	case "error":
		w.WriteHeader(http.StatusBadGateway)
	case "flushed error":
		http.Error(w, "no backend", http.StatusServiceUnavailable)
		http.NewResponseController(w).Flush()
	case "error as events":
		w.Header().Set("Content-Type", eventStreamType)
		w.WriteHeader(http.StatusInternalServerError)
	}
}
