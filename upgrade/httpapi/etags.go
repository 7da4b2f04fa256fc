package httpapi

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// statusETag returns the ETag of status. It is weak, because documents of one revision differ in their timestamps. The
// record is shared, so members that agree on each other's health return the same tag.
func statusETag(status *api.Status) string {
	state := status.Situation.State
	wait := localWait(status)

	// These conditions come without a new revision, so the tag must name them.
	condition := ""
	switch {
	case status.Stale:
		condition = "-stale"
	case wait != "":
		condition = "-" + wait
	case state == situation.StateStalled, state == situation.StateUnavailable:
		condition = "-" + string(state)
	}
	return fmt.Sprintf(`W/"status-%d%s%s%s"`, status.Revision, condition, analysisTag(status), healthTag(status))
}

// healthTag returns an ETag suffix for the members' health and the findings, which change without a new revision. It
// leaves out all texts, since those may contain durations.
func healthTag(s *api.Status) string {
	digest := sha256.New()
	for i := range s.Members {
		member := &s.Members[i]
		fmt.Fprintln(digest, member.ID, member.Healthy, member.NotServing, member.Version)
	}
	for _, finding := range s.Situation.Findings {
		fmt.Fprintln(digest, finding.Topic, finding.Severity)
	}
	return "-" + hex.EncodeToString(digest.Sum(nil)[:6])
}

// localWait returns an ETag suffix if s reports that a member is short of resources or its upgrade loop has stalled,
// and otherwise "". These conditions do not change the revision on which the ETag is based, so polling clients would
// miss them.
func localWait(s *api.Status) string {
	if s.Waiting == nil {
		return ""
	}
	return map[string]string{reasons.OutOfResources: "short", reasons.NotRunning: "stalled"}[s.Waiting.Reason]
}

// analysisTag returns an ETag suffix that lets polling clients see new results of canary analysis during an upgrade.
// These do not change the revision on which the ETag is based. The suffix changes at most every five seconds, so that a
// client cannot spin.
func analysisTag(s *api.Status) string {
	if s.Analysis == nil || !situation.Working(s) {
		return ""
	}
	return fmt.Sprint("-", s.Analysis.Evidence.At.Unix()/5)
}

// withETag returns a JSON response for v and an ETag derived from its bytes, which is therefore stable across restarts.
func withETag(v any) (reply, string, error) {
	rep := jsonReply(http.StatusOK, v)
	sum := sha256.Sum256(rep.body)
	return rep, `"` + hex.EncodeToString(sum[:12]) + `"`, nil
}

// notModifiedReply returns a 304 response with the given ETag.
func notModifiedReply(etag string) reply {
	return reply{status: http.StatusNotModified, header: map[string]string{"ETag": etag}}
}

// etagMatches reports whether the If-None-Match values in have include etag, by weak comparison (RFC 9110, 13.1.2). It
// tolerates missing quotes, because people type these tags.
func etagMatches(have []string, etag string) bool {
	bare := func(tag string) string {
		return strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`)
	}

	for listed := range strings.SplitSeq(strings.Join(have, ","), ",") {
		tag := bare(listed)
		if tag == "" {
			continue
		}
		if tag == "*" || tag == bare(etag) {
			return true
		}
	}
	return false
}
