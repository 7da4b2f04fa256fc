package httpapi

import (
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade/httpapi/internal/page"
)

// headerLogin carries the random ID under which the server stores its share of the page's login; see page.Shares.
const headerLogin = "Upgrade-Login"

type loginShare struct {
	Share []byte `json:"share"` // null if the server has none
}

// loginRoute returns the route that lets a login on the status page survive a reload. The page splits its credentials
// into two shares, each useless alone, and stores one here under a random ID. Storing a share requires a login, while
// reading or deleting it requires only its ID.
func (h *Handler) loginRoute() resource {
	shares := new(page.Shares)
	put := func(c *call, id string) (reply, error) {
		var sent loginShare
		if err := h.decode(c, page.MaxShare, &sent, rejectUnknownKeys); err != nil {
			return reply{}, err
		}
		shares.Put(id, c.by, sent.Share)
		return emptyReply(http.StatusNoContent), nil
	}
	get := func(_ *call, id string) (reply, error) {
		return jsonReply(http.StatusOK, loginShare{shares.Get(id)}), nil
	}
	remove := func(_ *call, id string) (reply, error) {
		shares.Delete(id)
		return emptyReply(http.StatusNoContent), nil
	}

	return upgradeResource(map[string]endpoint{
		http.MethodPost:   {rights: []Right{RightStatus}, serve: withLoginID(put)},
		http.MethodGet:    {serve: withLoginID(get)},
		http.MethodDelete: {serve: withLoginID(remove)},
	})
}

// withLoginID returns a handler that validates the login ID in the request's header, and passes it to serve.
func withLoginID(serve func(c *call, id string) (reply, error)) func(*call) (reply, error) {
	return func(c *call) (reply, error) {
		id := c.r.Header.Get(headerLogin)
		if len(id) < 32 {
			return reply{}, badRequest("the header %s needs a random ID of 32 characters or more", headerLogin)
		}
		return serve(c, id)
	}
}
