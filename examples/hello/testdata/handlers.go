package main

// TestLongRequests compiles this file together with main.go. It adds handlers, and changes no setting.

import (
	"fmt"
	"net/http"
	"time"
)

// page shows the version of each event. It never reconnects, so only the browser can.
const page = `<!DOCTYPE html>
<title>Events</title>
<body>
<script>
const events = new EventSource('/events')
events.onmessage = event => { document.body.innerText = 'event from ' + event.data }
</script>
`

func init() {
	http.HandleFunc("GET /page", servePage)
	http.HandleFunc("GET /events", serveEvents)
	http.HandleFunc("GET /download", serveDownload)
}

func servePage(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, page)
}

// serveEvents sends the version twice a second, until the request is cancelled.
func serveEvents(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	for {
		fmt.Fprintf(w, "data: %s\n\n", version)
		if err := http.NewResponseController(w).Flush(); err != nil {
			return
		}

		select {
		case <-r.Context().Done():
			return
		case <-time.After(500 * time.Millisecond):
		}
	}
}

func serveDownload(w http.ResponseWriter, r *http.Request) {
	http.ServeFile(w, r, "large.bin")
}
