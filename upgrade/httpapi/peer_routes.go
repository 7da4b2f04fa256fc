package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"time"
)

// peerRoutes is the path prefix of requests between members. peerBlobs, followed by a digest, is the path of an
// archive.
const (
	peerRoutes = "system/upgrade/peer/"
	peerBlobs  = peerRoutes + "blob/"
)

// sendIdle is how long an archive download may stall before it is aborted. The member resumes on a new connection, and
// a draining server is not delayed for long.
const sendIdle = 10 * time.Second

// peerReport sends this member's description of its own state to another member.
func (h *Handler) peerReport(c *call) (reply, error) {
	report, err := h.c.Upgrader.Internal().PeerReport(c.r.Context())
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, report), nil
}

// peerCheck runs the prerequisite checks on this machine, for a member that is checking the whole cluster.
func (h *Handler) peerCheck(c *call) (reply, error) {
	options, err := h.checkOptions(c)
	if err != nil {
		return reply{}, err
	}
	query := c.r.URL.Query()
	options.Here = true
	options.Rollback = query.Get("rollback")
	options.RestoreData = query.Has("restore-data")
	options.Unattended = query.Has("unattended")

	report, err := h.c.Upgrader.Check(c.r.Context(), options)
	if err != nil {
		return reply{}, err
	}
	report.Archive = nil // the caller already has it
	return jsonReply(http.StatusOK, report), nil
}

// peerLook makes this member reread the shared upgrade state, at another member's request.
func (h *Handler) peerLook(c *call) (reply, error) {
	if err := h.c.Upgrader.Internal().PeerLook(c.r.Context()); err != nil {
		return reply{}, err
	}
	return emptyReply(http.StatusNoContent), nil
}

// maxQuestion limits the body of peer/question. It is ample for a leader's traffic statistics.
const maxQuestion = 256 << 10

// peerQuestion passes another member's JSON query, such as for a checksum of this member's data, to the Upgrader, and
// responds with its answer.
func (h *Handler) peerQuestion(c *call) (reply, error) {
	var question json.RawMessage
	if err := h.decode(c, maxQuestion, &question, ignoreUnknownKeys); err != nil {
		return reply{}, err
	}

	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Time{}) // a checksum may take long
	answer, err := h.c.Upgrader.Internal().PeerQuestion(c.r.Context(), question)
	if err != nil {
		return reply{}, err
	}
	return jsonReply(http.StatusOK, answer), nil
}

// errDraining interrupts downloads and long polls when the server is about to stop.
var errDraining = errors.New("the server is about to stop")
