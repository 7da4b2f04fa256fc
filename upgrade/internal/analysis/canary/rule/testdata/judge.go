// Command judge records a baseline and prints it. Given a baseline as its argument, it prints the verdicts on a good
// release, on one that sends empty bodies, and on one that fails. It builds with every supported library version.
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
	statuses := map[string]int{"Get": http.StatusOK, "CreateCheckoutSession": status}
	for method, status := range statuses {
		handler := func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			if status == http.StatusOK {
				fmt.Fprint(w, `{"id":1}`)
			}
		}
		w := struct{ http.ResponseWriter }{httptest.NewRecorder()}
		m.Serve(http.HandlerFunc(handler), w, httptest.NewRequest("POST", "/shop.v1.Orders/"+method, nil))
	}
	return m.Take()
}

func main() {
	if len(os.Args) == 1 {
		printBaseline()
	} else {
		printVerdicts(os.Args[1])
	}
}

func printBaseline() {
	meter := traffic.New()
	var history rule.History
	for range 60 {
		history.Add(second(meter, http.StatusOK), true)
	}
	json.NewEncoder(os.Stdout).Encode(history.Baseline())
}

func printVerdicts(stored string) {
	base, _ := rule.Decode([]byte(stored))
	meter := traffic.New()
	meter.Watch(traffic.PreviousBinary, base.Watched())

	words := []string{rule.Fine: "kept ", rule.Doubt: "kept ", rule.Degraded: "degraded ", rule.Failed: "failed"}
	for _, status := range []int{http.StatusOK, http.StatusNoContent, http.StatusInternalServerError} {
		judge := rule.New(base)
		var found rule.Finding
		for range 40 {
			found, _ = judge.Add(second(meter, status).In(traffic.PreviousBinary), false)
		}
		fmt.Print(words[found.Verdict])
	}
}
