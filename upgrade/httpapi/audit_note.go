package httpapi

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// An audit note is sent in headers, as percent-encoded UTF-8, because the body may be an archive.
const (
	headerReason    = "Upgrade-Reason"
	headerLocalUser = "Upgrade-Local-User"
	headerNote      = "Upgrade-Note" // acknowledges the note in the response

	maxReason    = 200 // bytes, decoded
	maxLocalUser = 64
)

// parseNote returns the audit note in a request's headers: the operator's reason for a change, and local user name.
func parseNote(h http.Header) (n tracking.Note, err error) {
	n.Reason, err = noteField(h, headerReason, maxReason)
	if err != nil {
		return n, err
	}
	n.LocalUser, err = noteField(h, headerLocalUser, maxLocalUser)
	return n, err
}

// noteField decodes and validates one header of an audit note.
func noteField(h http.Header, name string, limit int) (string, error) {
	text, err := url.PathUnescape(h.Get(name))
	switch {
	case len(h.Values(name)) > 1:
		err = fmt.Errorf("the header %s is there more than once", name)
	case err != nil:
		err = fmt.Errorf("the header %s is not percent-encoded: %w", name, err)
	default:
		err = checkNoteText("the header "+name, text, limit)
	}
	if err != nil {
		return "", &api.Refusal{Kind: api.Invalid, Reason: reasons.BadNote, Message: err.Error(),
			Remedy: fmt.Sprintf("Send one line of at most %d bytes, as percent-encoded UTF-8.", limit)}
	}
	return text, nil
}

// checkNote returns an error if a server would refuse the audit note n.
func checkNote(n tracking.Note) error {
	return cmp.Or(checkNoteText("the reason", n.Reason, maxReason), checkNoteText("the local user's name", n.LocalUser, maxLocalUser))
}

// checkNoteText returns an error unless text, a field of an audit note, is one line of UTF-8 of at most limit bytes.
// what names the field in the error.
func checkNoteText(what, text string, limit int) error {
	switch {
	case len(text) > limit:
		return fmt.Errorf("%s has %d bytes, and may have %d", what, len(text), limit)
	case !utf8.ValidString(text):
		return fmt.Errorf("%s is not UTF-8", what)
	case strings.ContainsFunc(text, func(c rune) bool { return unicode.In(c, unicode.Cc, unicode.Zl, unicode.Zp) }):
		return fmt.Errorf("%s has a line end or another control character", what)
	}
	return nil
}

// addNote encodes the audit note n in request headers.
func addNote(h http.Header, n tracking.Note) {
	if n.Reason != "" {
		h.Set(headerReason, url.PathEscape(n.Reason))
	}
	if n.LocalUser != "" {
		h.Set(headerLocalUser, url.PathEscape(n.LocalUser))
	}
}

// serveWithNote parses the request's audit note, calls serve, and acknowledges the note in the response.
func serveWithNote(c *call, serve func(*call) (reply, error)) (rep reply, err error) {
	c.note, err = parseNote(c.r.Header)
	if err != nil {
		return rep, err
	}

	rep, err = serve(c)
	if err == nil && c.note != (tracking.Note{}) {
		rep.header[headerNote] = "1"
	}
	return rep, err
}

// logChange logs a successful state change with the caller's name, address and audit note.
func (h *Handler) logChange(c *call, done string, args ...any) {
	who := []any{"by", c.by, "remote", c.r.RemoteAddr}
	if c.note.LocalUser != "" {
		who = append(who, "local_user", c.note.LocalUser)
	}
	if c.note.Reason != "" {
		who = append(who, "reason", c.note.Reason)
	}
	h.log.Info("upgrade API: "+done, append(who, args...)...)
}
