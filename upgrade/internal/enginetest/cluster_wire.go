package enginetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A clusterWire is an http.RoundTripper that turns requests between members into direct method calls. It uses no
// sockets, so it works in a synctest bubble.
type clusterWire struct{ f *Cluster }

// ErrUnreachable is the error of a request to a member that is down.
var ErrUnreachable error = syscall.ECONNREFUSED

func (w clusterWire) RoundTrip(r *http.Request) (*http.Response, error) {
	w.f.mu.Lock()
	p := w.f.alive[r.URL.Host]
	w.f.mu.Unlock()
	if p == nil || p.isDead() {
		return nil, ErrUnreachable
	}
	reply := func(status int, body io.ReadCloser, header http.Header) (*http.Response, error) {
		return &http.Response{StatusCode: status, Status: fmt.Sprint(status), Body: body, Header: header, ContentLength: -1, Request: r}, nil
	}
	refused := func(err error) (*http.Response, error) {
		status, header := http.StatusServiceUnavailable, http.Header{}
		var no *upgrade.Refusal
		errors.As(err, &no)
		switch no.Kind {
		case upgrade.Busy:
			status = http.StatusTooManyRequests
			header.Set("Retry-After", strconv.Itoa(1+int(time.Until(no.Until)/time.Second)))
		case upgrade.NotFound:
			status = http.StatusNotFound
		}
		b, _ := json.Marshal(map[string]any{"Reason": no.Reason, "Messages": []string{no.Message}})
		return reply(status, io.NopCloser(bytes.NewReader(b)), header)
	}
	replyJSON := func(value any, err error) (*http.Response, error) {
		if err != nil {
			return refused(err)
		}
		b, err := json.Marshal(value)
		if err != nil {
			return nil, err
		}
		return reply(http.StatusOK, io.NopCloser(bytes.NewReader(b)), nil)
	}
	switch route, d, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, upgrade.DefaultPeerPath+"/"), "/"); route {
	case "report":
		return replyJSON(p.PeerReport(r.Context()))
	case "check":
		if r.Method != http.MethodPost {
			return reply(http.StatusMethodNotAllowed, http.NoBody, nil)
		}
		opt := api.CheckOptions{Here: true, Skip: r.URL.Query()["skip"], Probe: r.URL.Query().Has("probe")}
		opt.Rollback, opt.RestoreData = r.URL.Query().Get("rollback"), r.URL.Query().Has("restore-data")
		opt.Unattended = r.URL.Query().Has("unattended")
		opt.Installed = r.URL.Query().Has("installed")
		if r.Body != nil {
			if err := json.NewDecoder(r.Body).Decode(&opt.Head); err != nil {
				return nil, err
			}
		}
		return replyJSON(p.Check(r.Context(), opt))
	case "feed":
		return replyJSON(p.PeerFeed(r.Context(), r.Method == http.MethodPost))
	case "bake":
		if err := p.PeerEndBake(r.Context()); err != nil {
			return nil, err
		}
		return reply(http.StatusNoContent, http.NoBody, nil)
	case "question":
		question, _ := io.ReadAll(r.Body)
		answer, err := p.PeerQuestion(r.Context(), question)
		if err != nil {
			return refused(err)
		}
		return reply(http.StatusOK, io.NopCloser(bytes.NewReader(answer)), nil)
	case "look":
		if err := p.PeerLook(r.Context()); err != nil {
			return refused(err)
		}
		return reply(http.StatusNoContent, http.NoBody, nil)
	case "blob":
		body, size, err := p.PeerBlob(r.Context(), archive.Digest(d))
		if err != nil {
			return refused(err)
		}
		from, part := int64(0), r.Header.Get("Range")
		if part == "" {
			return reply(http.StatusOK, body, nil)
		}
		if _, err := fmt.Sscanf(part, "bytes=%d-", &from); err != nil {
			return nil, err
		}
		if _, err := body.Seek(from, io.SeekStart); err != nil {
			return nil, err
		}
		return reply(http.StatusPartialContent, body, http.Header{"Content-Range": {fmt.Sprintf("bytes %d-%d/%d", from, size-1, size)}})
	}
	return nil, fmt.Errorf("no such route: %s", r.URL)
}
