package httpapi

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// inputs lists everything that a route reads from a request. Anything else is refused, because an ignored option may
// have been meant to limit a run. Peer routes have no such list, since a newer member may send options that this one
// does not know.
type inputs struct {
	scope rollout.Scope // selects the run options
	query []string      // other parameters
	body  bool          // the route reads and validates the body itself
}

// rejectUnknownInputs returns an error if the request has a query parameter or body that t does not allow. Ignoring it
// would be unsafe, because a misspelled option may have been meant to limit an upgrade.
func (h *Handler) rejectUnknownInputs(c *call, t inputs) error {
	q, err := url.ParseQuery(c.r.URL.RawQuery) // URL.Query would drop "waves=5%"
	if err != nil {
		return badRequest("the query cannot be read: %v; write %% as %%25, and ; as %%3B", err)
	}
	repeatable := map[string]bool{"sha256": true}
	keys := map[string]string{}
	if t.scope == rollout.Latest {
		keys["version"] = "version"
	}
	for _, o := range new(rollout.Options).Table() {
		if o.Query&t.scope != 0 {
			t.query = append(slices.Clip(t.query), o.Param)
			repeatable[o.Param] = o.List != nil
		} else if o.Body&t.scope != 0 {
			keys[cmp.Or(o.Param, o.Flag)], keys[o.Key] = o.Key, o.Key
		}
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch known := slices.Contains(t.query, name); {
		case name == "token", name == "access_token": // credentials, for Config.Authorize
		case !known:
			no := badRequest("%.64q is not read from the query of this request, which takes %s", name,
				cmp.Or(strings.Join(t.query, ", "), "no options there"))
			if key := cmp.Or(keys[name], keys[strings.ReplaceAll(name, "_", "-")]); key != "" {
				no.Remedy = `Send it in a JSON body, as "` + key + `".`
			}
			return no
		case len(q[name]) > 1 && !repeatable[name]:
			return badRequest("%s is in the query more than once", name)
		}
	}
	if t.body {
		return nil
	}
	return h.options(c, new(struct{}))
}

// runOptions parses a request's upgrade options, such as checks to skip or batch sizes, from its query and, for a
// start, retry or rollback, from its JSON body. route is the requested operation, which determines the options that
// apply.
func (h *Handler) runOptions(c *call, route rollout.Scope) (all rollout.Options, err error) {
	all.By = c.by
	all.Note = c.note
	if route&(rollout.Start|rollout.Retry|rollout.Rollback) != 0 {
		err = h.options(c, &all)
	}
	q := c.r.URL.Query()
	for _, o := range all.Table() {
		switch text := q.Get(o.Param); {
		case err != nil:
		case o.Key != "" && o.Body&route == 0 && o.Values() != nil:
			err = badRequest("this request does not accept %q in its body", o.Key)
		case o.Min > 0 && *o.Count < 0:
			err = badRequest("%s is %d; expected a number of members", o.Key, *o.Count)
		case o.Query&route == 0 || !q.Has(o.Param):
		case o.List != nil:
			*o.List = append(q[o.Param], *o.List...)
		case o.Bool != nil:
			var set bool
			set, err = boolParam(q, o.Param)
			*o.Bool = *o.Bool || set
		case o.Count != nil:
			*o.Count, err = strconv.Atoi(text)
			if err != nil {
				err = badRequest("%s is %q; expected a number of members", o.Param, text)
			}
		case o.Span != nil:
			*o.Span, err = time.ParseDuration(text)
			if err != nil {
				err = badRequest("%s is %q; expected a duration such as 1h", o.Param, text)
			}
		case *o.Text == "":
			*o.Text = text
		case text != "" && text != *o.Text:
			err = badRequest("%s is %q in the query, and %q in the body", o.Param, text, *o.Text)
		}
	}
	return all, err
}

// queryOf returns the URL query for those upgrade options in all that the operation route takes as query parameters.
func queryOf(route rollout.Scope, all rollout.Options) url.Values {
	q := url.Values{}
	for _, o := range all.Table() {
		if o.Query&route != 0 {
			q[o.Param] = o.Values()
		}
	}
	return q
}

// options decodes the request's optional JSON body into the value that into points to, and refuses unknown keys.
func (h *Handler) options(c *call, into any) error {
	if c.r.ContentLength == 0 {
		return nil
	}
	return h.decode(c, maxOptions, into, true)
}

// boolParam parses the boolean query parameter name. It is true if it is "1", "true" or empty, and false if it is "0",
// "false" or absent.
func boolParam(q url.Values, name string) (bool, error) {
	switch v := q.Get(name); {
	case !q.Has(name), v == "0", v == "false":
		return false, nil
	case v == "", v == "1", v == "true":
		return true, nil
	default:
		return false, badRequest("%s is %q; it is 1 or 0", name, v)
	}
}
