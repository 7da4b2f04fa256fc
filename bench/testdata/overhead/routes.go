// This is the server of BenchmarkOverhead. It is built from routes.go, and either plain.go or library.go.
package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
)

var version string

// newServer returns a server whose handlers do next to nothing, so that the library's share is as large as it can be.
func newServer() *http.Server {
	var notes []map[string]any
	for id := range 60 {
		notes = append(notes, map[string]any{"id": id, "title": fmt.Sprint("note ", id), "tags": []string{"a", "b"}})
	}
	list, _ := json.Marshal(notes)

	mux := http.NewServeMux()
	mux.HandleFunc("/text", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, version) })
	mux.HandleFunc("/notes/{id}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Write(list)
	})
	return &http.Server{Addr: os.Getenv("ADDR"), Handler: mux}
}
