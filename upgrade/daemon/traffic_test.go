package daemon

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRequestAndHealth(t *testing.T) {
	new(Server).Request("before Boot")(nil)

	s := booted(t)
	health := s.Health()
	s.HealthDelay = -1
	if err := s.Run(briefly(t, s)); err != nil {
		t.Fatal(err)
	}
	meter := s.Sockets.Exec().Traffic
	meter.Serve(health, struct{ http.ResponseWriter }{httptest.NewRecorder()}, httptest.NewRequest("GET", "/any", nil))
	if got := meter.Take(); !got.Reached || len(got.Routes) > 0 {
		t.Errorf("after a health check: %+v", got)
	}
	s.Request("job")(nil)
	if got := meter.Take(); got.Routes["job"].Good != 1 {
		t.Errorf("after a job: %+v", got)
	}
}
