package peer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// DefaultPath is the URL path under which members serve each other's requests.
const DefaultPath = "/api/v3/system/upgrade/peer"

// A Client sends HTTP requests to other members.
type Client struct {
	HTTP *http.Client // nil if there is none
	Path string       // URL path of the peer routes, relative to a member's address

	certificates *certificateCache
	failures     *lastErrors
}

// NewClient returns a Client that makes its requests with client, which may be nil.
func NewClient(client *http.Client, path string) Client {
	p := Client{
		Path:         "/" + strings.Trim(cmp.Or(path, DefaultPath), "/"),
		certificates: &certificateCache{seen: map[string]cachedCertificate{}},
		failures:     &lastErrors{last: map[cluster.MemberID]error{}},
	}
	if client != nil {
		c := *client
		// Follow no redirects: the credentials are only for the member that was asked.
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		p.HTTP = &c
	}
	return p
}

// Report fetches the status report of the member m. It remembers any failure, so that the status can explain why m is
// unreachable.
func (p Client) Report(ctx context.Context, m cluster.Member) (peerapi.Report, error) {
	r, err := p.report(ctx, m)
	if !errors.Is(err, context.Canceled) {
		p.failures.set(m.ID, err)
	}
	return r, err
}

// report fetches the report of m, and verifies that the answer came from that member.
func (p Client) report(ctx context.Context, m cluster.Member) (peerapi.Report, error) {
	var r peerapi.Report
	resp, err := p.do(ctx, http.MethodGet, m, "report", nil, nil)
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxPeerReply)).Decode(&r); err != nil {
		return r, fmt.Errorf("upgrade: %s: its report: %w", nameAndAddr(m), err)
	}
	if r.Member != string(m.ID) {
		return r, &wrongMemberError{m, r.Member}
	}
	return r, nil
}

// Check asks m to run the pre-upgrade checks on its machine.
func (p Client) Check(ctx context.Context, m cluster.Member, opt api.CheckOptions) (api.CheckReport, error) {
	var report api.CheckReport

	var body io.Reader
	header := http.Header{}
	if opt.Head != nil {
		encoded, err := json.Marshal(opt.Head)
		if err != nil {
			return report, fmt.Errorf("upgrade: ask %s: %w", nameAndAddr(m), err)
		}
		body = bytes.NewReader(encoded)
		header.Set("Content-Type", "application/json")
	}

	resp, err := p.do(ctx, http.MethodPost, m, "check?"+checkQuery(opt).Encode(), body, header)
	if err != nil {
		return report, err
	}
	defer resp.Body.Close()

	if err := json.NewDecoder(io.LimitReader(resp.Body, maxCheckReply)).Decode(&report); err != nil {
		return report, fmt.Errorf("upgrade: %s: its checks: %w", nameAndAddr(m), err)
	}

	// Don't trust the member IDs in the response.
	for i := range report.Checks {
		report.Checks[i].Member = string(m.ID)
	}
	return report, nil
}

// checkQuery encodes opt as the query of a check request.
func checkQuery(opt api.CheckOptions) url.Values {
	query := url.Values{"skip": opt.Skip}
	if opt.Probe {
		query.Set("probe", "1")
	}
	if opt.Installed {
		query.Set("installed", "1")
	}
	if opt.Rollback != "" {
		query.Set("rollback", opt.Rollback)
	}
	if opt.Unattended {
		query.Set("unattended", "1")
	}
	if opt.RestoreData {
		query.Set("restore-data", "1")
	}
	return query
}

// Nudge makes m read the record again.
func (p Client) Nudge(ctx context.Context, m cluster.Member) error {
	resp, err := p.do(ctx, http.MethodPost, m, "look", nil, nil)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

const (
	maxPeerReply  = 64 << 10
	maxCheckReply = 1 << 20
)

// do sends a request to a peer route of m. A status other than 2xx is returned as an *api.Refusal. The caller must
// close the response body.
func (p Client) do(ctx context.Context, method string, m cluster.Member, route string, body io.Reader, header http.Header) (*http.Response, error) {
	switch {
	case p.HTTP == nil:
		return nil, noClient()
	case m.Addr == "":
		return nil, fmt.Errorf("upgrade: the address of %s is not known", m.ID)
	}

	r, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(m.Addr, "/")+p.Path+"/"+route, body)
	if err != nil {
		return nil, fmt.Errorf("upgrade: ask %s: %w", nameAndAddr(m), err)
	}
	maps.Copy(r.Header, header)

	resp, err := p.HTTP.Do(r)
	if err != nil {
		return nil, fmt.Errorf("upgrade: ask %s: %w", nameAndAddr(m), err)
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		return nil, refusalFrom(m, resp)
	}
	return resp, nil
}

func nameAndAddr(m cluster.Member) string { return fmt.Sprintf("%s (%s)", m.ID, m.Addr) }

// refusedAs reports whether err wraps an *api.Refusal of the given kind.
func refusedAs(err error, kind api.Kind) bool {
	var no *api.Refusal
	return errors.As(err, &no) && no.Kind == kind
}

// refusalFrom converts an error response from m into an *api.Refusal.
func refusalFrom(m cluster.Member, resp *http.Response) error {
	var body struct {
		Reason   string
		Messages []string
	}
	text := resp.Status
	err := json.NewDecoder(io.LimitReader(resp.Body, maxPeerReply)).Decode(&body)
	if err == nil && len(body.Messages) > 0 {
		text = body.Messages[0]
	}

	refusal := &api.Refusal{
		Kind:    api.Unavailable,
		Reason:  cmp.Or(body.Reason, reasons.PeerFailed),
		Member:  string(m.ID),
		Message: nameAndAddr(m) + ": " + text,
		Remedy:  "look at the log of " + string(m.ID),
	}
	switch resp.StatusCode {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		seconds, err := strconv.Atoi(resp.Header.Get("Retry-After"))
		if err == nil && seconds >= 0 {
			refusal.Kind = api.Busy
			refusal.Until = time.Now().Add(time.Duration(min(seconds, 60)) * time.Second)
		}
	case http.StatusNotFound:
		refusal.Kind = api.NotFound
	case http.StatusUnauthorized, http.StatusForbidden:
		refusal.Kind = api.Forbidden
		refusal.Remedy = "make sure that the credentials of Config.PeerClient " +
			"have the permission \"peer\" on all members"
	}
	return refusal
}

// noClient returns the error for a request to another member when no HTTP client is configured.
func noClient() error {
	return &api.Refusal{Kind: api.NotReady, Reason: reasons.NoPeerClient,
		Message: "this member cannot ask the others: Config.PeerClient of its server is not set",
		Remedy:  "set it in the server's code; its transport carries the credentials to which the other members grant the permission \"peer\""}
}
