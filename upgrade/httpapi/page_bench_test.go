package httpapi_test

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// BenchmarkPageDraw measures in Chromium how long the page takes to draw and lay out a status in which five members
// have moved on.
func BenchmarkPageDraw(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(fmt.Sprint("members=", n), func(b *testing.B) {
			h, err := httpapi.New(pageConfig(func(c *httpapi.Config) { c.Upgrader = newShown(fleetState(n, n/2, 10)) }))
			if err != nil {
				b.Fatal(err)
			}
			s := httptest.NewServer(h)
			b.Cleanup(s.Close)
			page := browsertest.Start(b, browsertest.Config{})
			page.Size(1200, 900, false)
			page.Open(s.URL + pageAt)
			page.AwaitText("members done")
			ms := 0.0
			for b.Loop() {
				ms += browsertest.Eval[float64](page, `(() => {
					for (const m of status.members.slice(-5)) m.version = m.version === '1.0.0' ? '1.1.0' : '1.0.0'
					const began = performance.now()
					draw()
					document.body.offsetHeight
					return performance.now() - began
				})()`)
			}
			b.ReportMetric(ms/float64(b.N), "ms/draw")
		})
	}
}
