package httpapi

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// takes is all that a route reads of a request. Anything else is refused, since it may have been meant to hold a run back.
// The routes of members have none: a newer member may say more than this one knows.
type takes struct {
	query []string
	body  bool // the route reads it, and refuses what it does not know
}

// vet refuses a request that has more than t.
func (h *Handler) vet(c *call, t takes) error {
	q, err := url.ParseQuery(c.r.URL.RawQuery) // URL.Query would drop "waves=5%"
	if err != nil {
		return badRequest("the query cannot be read: %v; write %% as %%25, and ; as %%3B", err)
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch known := slices.Contains(t.query, name); {
		case name == "token", name == "access_token": // credentials, for Config.Authorize
		case !known:
			no := badRequest("%.64q is not read from the query of this request, which takes %s", name,
				cmp.Or(strings.Join(t.query, ", "), "no options there"))
			if key := bodyKey(c.path, name); key != "" {
				no.Remedy = `Send it in a JSON body, as "` + key + `".`
			}
			return no
		case len(q[name]) > 1 && name != "skip" && name != "forget" && name != "sha256":
			return badRequest("%s is in the query more than once", name)
		}
	}
	if t.body {
		return nil
	}
	return h.options(c, new(struct{}))
}

// bodyKey returns the key under which the body of the route at path takes the option name; "" if it does not.
func bodyKey(path, name string) string {
	route := strings.TrimPrefix(path, "system/upgrade/")
	switch name = strings.ReplaceAll(name, "-", "_"); {
	case route == "run" && name == "pause_after", route == "latest" && (name == "version" || name == "skip" || name == "forget"):
		return name
	case route == "run" && strings.HasPrefix(name, "bake_time"):
		return "bake_time_ns"
	case (route == "run" || route == "rollback") && slices.Contains([]string{"waves", "by_zone", "max_down", "max_failures"}, name):
		return "rollout"
	}
	return ""
}

// options reads the JSON body that may be in place of the query, and refuses keys that into does not have.
func (h *Handler) options(c *call, into any) error {
	if c.r.ContentLength == 0 {
		return nil
	}
	return h.decode(c, maxOptions, into, true)
}

// asked reports whether the query asks for name, which may have the value 1,
// true, 0 or false, or none.
func asked(q url.Values, name string) (bool, error) {
	switch v := q.Get(name); {
	case !q.Has(name), v == "0", v == "false":
		return false, nil
	case v == "", v == "1", v == "true":
		return true, nil
	default:
		return false, badRequest("%s is %q; it is 1 or 0", name, v)
	}
}

// either returns the option name from the query or from the body, unless the two differ.
func either(name, query, body string) (string, error) {
	if query != "" && body != "" && query != body {
		return "", badRequest("%s is %q in the query, and %q in the body", name, query, body)
	}
	return cmp.Or(query, body), nil
}
