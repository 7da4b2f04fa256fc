package httpapi_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/apitest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// checkedAgainstOpenAPI wraps h so that t fails if its traffic deviates from openapi.yaml.
func checkedAgainstOpenAPI(t testing.TB, h http.Handler) http.Handler {
	t.Helper()
	if _, ok := h.(*httpapi.Handler); !ok {
		return h // a proxy, or another server that a test is about
	}
	if !tooltest.Available() {
		return h // the test is worth running without; TestOpenAPIRoutes reports what is missing
	}
	text, err := os.ReadFile("openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return apitest.Load(t, text, httpapi.DefaultPrefix).Watch(h, func(err error) { t.Error(err) })
}
