package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// BenchmarkMembers times the commands that describe a small and a large fleet, and the requests of its status page. The
// fleet has a full history, and its backend is in memory.
func BenchmarkMembers(b *testing.B) {
	w := newWorkplace(b)
	w.run(b, "pack", "--key", "release.key", "--stored", "--out", "release.zip", w.release)

	for _, members := range []int{3, 1000} {
		b.Run(fmt.Sprint(members), func(b *testing.B) {
			endpoint := startFleet(b, w, members)
			routes := endpoint + "/api/v3/system/upgrade/"

			command := func(route string, args ...string) func(*testing.B) comparison {
				return func(b *testing.B) comparison {
					send := sendAgain(b, routes+route)
					return comparison{
						runs:      5,
						operation: func() { w.run(b, append(args, "--endpoint", endpoint)...) },
						floorName: "encode, send and decode the response",
						floor: func() {
							w.startOnly(b)
							send()
						},
					}
				}
			}
			measure(b, "status", command("status?view=2", "status"))
			measure(b, "history", command("history", "history"))
			measure(b, "check", command("check", "check", "release.zip"))
			measure(b, "plan", command("check", "plan", "release.zip")) // a plan needs the results of all checks

			measure(b, "page", func(b *testing.B) comparison {
				send := sendAgain(b, routes+"status?view=2")
				return comparison{
					runs: 9,
					operation: func() {
						download(b, routes)
						decode(b, download(b, routes+"status?view=2"))
					},
					floorName: "encode, send and decode the response",
					floor:     send,
				}
			})

			measure(b, "stage", func(b *testing.B) comparison {
				return comparison{
					runs:      3,
					operation: func() { w.run(b, "stage", "release.zip", "--endpoint", endpoint) },
					floorName: "hash and write once",
					floor: func() {
						w.startOnly(b)
						writeOnce(b, w.Path("floor"), open(b, w.Path("release.zip")))
					},
					reset: func() {
						w.run(b, "unstage", "--yes", "--endpoint", endpoint)
						w.remove(b, "floor")
						w.awaitEmptyStores(filepath.Join(w.Root, "m*", "archives"))
					},
				}
			})
		})
	}
}

// sendAgain returns a function that gets the JSON at url from another server, which only has to encode it.
func sendAgain(b *testing.B, url string) func() {
	document := decode(b, download(b, url))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(document) // an error shows in the client
	}))
	b.Cleanup(server.Close)
	return func() { decode(b, download(b, server.URL)) }
}

func decode(b *testing.B, text []byte) (document any) {
	must(b, json.Unmarshal(text, &document))
	return document
}

func download(b *testing.B, url string) []byte {
	response, err := http.Get(url)
	must(b, err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	must(b, err)
	if response.StatusCode != http.StatusOK {
		b.Fatalf("%s: %s: %s", url, response.Status, body)
	}
	return body
}

// startFleet starts a mirroredFleet with the version and the key of w, and returns the URL of its leader's API.
func startFleet(b *testing.B, w *workplace, members int) string {
	backend := fleettest.NewMemory(fleettest.MemoryConfig{})
	fillHistory(b, backend.Handle().Record())
	first := startMember(b, w, leader, newMirroredFleet(backend.Handle(), members))
	startMember(b, w, original, newMirroredFleet(backend.Handle(), members))

	allowAll := func(*http.Request, httpapi.Right) error { return nil }
	handler, err := httpapi.New(httpapi.Config{Upgrader: first, Authorize: allowAll, Page: true})
	must(b, err)
	server := httptest.NewServer(handler)
	b.Cleanup(server.Close)

	w.Await("the fleet is ready", func() bool {
		report, err := first.Check(b.Context(), api.CheckOptions{})
		return err == nil && report.Ready && len(report.Members) == members
	})
	return server.URL
}

// startMember runs the engine of the member id until the benchmark ends.
func startMember(b *testing.B, w *workplace, id string, fleet upgrade.Fleet) *upgrade.Orchestrator {
	dir := filepath.Join(w.Root, id)
	b.Cleanup(func() { w.remove(b, dir) })
	binary := filepath.Join(dir, "hello")
	must(b, writeFile(binary, open(b, w.Tool)))
	program, err := upgrade.ProgramAt(binary)
	must(b, err)
	store, err := archive.OpenDir(filepath.Join(dir, "archives"))
	must(b, err)
	key, err := archive.ReadPublicKey(w.Path("release.pub"))
	must(b, err)

	member, err := upgrade.New(upgrade.Config{
		Started: &upgrade.Started{
			Identity: upgrade.Identity{Product: "hello", Version: versions[0]},
			Program:  program,
			BootID:   id,
			At:       time.Now(),
		},
		Fleet:    fleet,
		MemberID: cluster.MemberID(id),
		Archives: store,
		Keys:     []archive.PublicKey{key},
		Logger:   hclog.NewNullLogger(),
		Restart: restart.Method{
			Name:    "none",
			Check:   func(context.Context, string) error { return nil },
			Restart: func(context.Context, string) error { return errors.ErrUnsupported },
		},
	})
	must(b, err)

	var running sync.WaitGroup
	running.Go(func() { member.Run(b.Context()) })
	b.Cleanup(running.Wait)
	return member
}

// fillHistory stores as many finished runs as the history keeps.
func fillHistory(b *testing.B, record tracking.Store) {
	var history runstate.History
	for i := range runstate.MaxHistory {
		history = history.With(tracking.Ending{
			ID:      fmt.Sprint("run-", i),
			Product: "hello",
			Kind:    tracking.KindUpgrade,
			By:      "operator",
			From:    fmt.Sprint("0.", i, ".0"),
			To:      fmt.Sprint("0.", i+1, ".0"),
			Started: time.Now().Add(-time.Minute),
			Ended:   time.Now(),
			Result:  tracking.EndFinished,
		})
	}

	encoded, err := history.Encode()
	must(b, err)
	_, err = record.Swap(b.Context(), runstate.KeyHistory, "", encoded)
	must(b, err)
}
