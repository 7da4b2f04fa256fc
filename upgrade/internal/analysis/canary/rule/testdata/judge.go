// Command judge records a baseline and prints it. Given a baseline as its argument, it prints the verdicts on a good
// release, on one that sends empty bodies, and on one that fails. It builds with every library version since f7a15277.
package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// second serves two methods. The second one responds with status, which is not 200 in a bad release.
func second(m *traffic.Meter, status int) traffic.Sample {
	for method, status := range map[string]int{"Get": http.StatusOK, "CreateCheckoutSession": status} {
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			if status == http.StatusOK {
				fmt.Fprint(w, `{"id":1}`)
			}
		}), struct{ http.ResponseWriter }{httptest.NewRecorder()}, httptest.NewRequest("POST", "/shop.v1.Orders/"+method, nil))
	}
	return m.Take()
}

func main() {
	m := traffic.New()
	if len(os.Args) == 1 {
		var h rule.History
		for range 60 {
			h.Add(second(m, http.StatusOK), true)
		}
		json.NewEncoder(os.Stdout).Encode(h.Baseline())
		return
	}
	b, _ := rule.Decode([]byte(os.Args[1]))
	m.Watch(traffic.PreviousBinary, b.Watched())
	for _, status := range []int{http.StatusOK, http.StatusNoContent, http.StatusInternalServerError} {
		j, f := rule.New(b), rule.Finding{}
		for range 40 {
			f, _ = j.Add(second(m, status).In(traffic.PreviousBinary), false)
		}
		fmt.Print([]string{"kept ", "kept ", "degraded ", "failed"}[f.Verdict])
	}
}
