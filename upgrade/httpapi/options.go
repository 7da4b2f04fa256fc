package httpapi

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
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

// rejectUnknownInputs returns an error if the request has a query parameter or body that is not allowed. Ignoring it
// would be unsafe, because a misspelled option may have been meant to limit an upgrade.
func (h *Handler) rejectUnknownInputs(c *call, allowed inputs) error {
	// ParseQuery reports a malformed parameter such as "waves=5%", which URL.Query would silently drop.
	query, err := url.ParseQuery(c.r.URL.RawQuery)
	if err != nil {
		return badRequest("the query cannot be read: %v; write %% as %%25, and ; as %%3B", err)
	}

	rules := allowed.queryRules()
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if name == "token" || name == "access_token" {
			continue // credentials, for Config.Authorize
		}
		if !slices.Contains(rules.known, name) {
			return rules.unknownParam(name)
		}
		if len(query[name]) > 1 && !rules.repeatable[name] {
			return badRequest("%s is in the query more than once", name)
		}
	}

	if allowed.body {
		return nil // the route validates its body itself
	}
	// This route takes no body. Decoding into an empty struct refuses every key.
	return h.options(c, new(struct{}))
}

// queryRules describes the query parameters of one route.
type queryRules struct {
	known      []string
	repeatable map[string]bool
	bodyKeys   map[string]string // the JSON key for each name of an option that belongs in the body instead
}

// queryRules returns the rules for a route's query: which parameters it knows, which may be repeated, and which belong
// in the body instead.
func (in inputs) queryRules() queryRules {
	rules := queryRules{
		known:      slices.Clip(in.query),           // shared between requests, so append must copy
		repeatable: map[string]bool{"sha256": true}, // an upload may declare its digest more than once
		bodyKeys:   map[string]string{},
	}
	// POST latest takes a version in its body. The version is no run option, so it is added separately.
	if in.scope == rollout.Latest {
		rules.bodyKeys["version"] = "version"
	}

	// Add the run options. option.Query and option.Body are bit sets of the routes that accept the option in that
	// place, and in.scope is this route's bit.
	for _, option := range new(rollout.Options).Table() {
		switch {
		case option.Query&in.scope != 0:
			rules.known = append(rules.known, option.Param)
			rules.repeatable[option.Param] = option.List != nil
		case option.Body&in.scope != 0:
			// This option belongs in the body. A caller may put its parameter, flag or JSON key in the query by
			// mistake. The error then suggests the JSON key.
			rules.bodyKeys[cmp.Or(option.Param, option.Flag)] = option.Key
			rules.bodyKeys[option.Key] = option.Key
		}
	}
	return rules
}

// unknownParam returns the refusal for a query parameter that the route does not read.
func (r queryRules) unknownParam(name string) *api.Refusal {
	refusal := badRequest("%.64q is not read from the query of this request, which takes %s", name,
		cmp.Or(strings.Join(r.known, ", "), "no options there"))

	key := cmp.Or(r.bodyKeys[name], r.bodyKeys[strings.ReplaceAll(name, "_", "-")])
	if key != "" {
		refusal.Remedy = `Send it in a JSON body, as "` + key + `".`
	}
	return refusal
}

// runOptions parses a request's upgrade options, such as checks to skip or batch sizes, from its query and, for a
// start, retry or rollback, from its JSON body. route is the requested operation, which determines the options that
// apply.
func (h *Handler) runOptions(c *call, route rollout.Scope) (rollout.Options, error) {
	var parsed rollout.Options
	parsed.By = c.by
	parsed.Note = c.note
	if route&(rollout.Start|rollout.Retry|rollout.Rollback) != 0 {
		if err := h.options(c, &parsed); err != nil { // decodes the body
			return parsed, err
		}
	}

	// Each option of the table points to its field in parsed.
	query := c.r.URL.Query()
	for _, option := range parsed.Table() {
		if err := validateBodyOption(option, route); err != nil {
			return parsed, err
		}

		acceptedInQuery := option.Query&route != 0
		if acceptedInQuery && query.Has(option.Param) {
			if err := setFromQuery(option, query); err != nil {
				return parsed, err
			}
		}
	}
	return parsed, nil
}

// validateBodyOption checks the value that a request's body has given to option. The body is decoded with the keys of
// all routes, so it may have set an option that route does not accept.
func validateBodyOption(option rollout.Option, route rollout.Scope) error {
	forbiddenInBody := option.Key != "" && option.Body&route == 0
	if forbiddenInBody && option.Values() != nil {
		return badRequest("this request does not accept %q in its body", option.Key)
	}

	isCount := option.Min > 0 // only counts have a minimum
	if isCount && *option.Count < 0 {
		return badRequest("%s is %d; expected a number of members", option.Key, *option.Count)
	}
	return nil
}

// setFromQuery merges the query's value for option into the field that option points to, which the body may have set.
func setFromQuery(option rollout.Option, query url.Values) error {
	text := query.Get(option.Param)
	var err error

	// Exactly one of the option's pointers is set, according to the type of the field.
	switch {
	case option.List != nil:
		*option.List = append(query[option.Param], *option.List...)

	case option.Bool != nil:
		var set bool
		set, err = boolParam(query, option.Param)
		*option.Bool = *option.Bool || set

	case option.Count != nil:
		*option.Count, err = strconv.Atoi(text)
		if err != nil {
			return badRequest("%s is %q; expected a number of members", option.Param, text)
		}

	case option.Span != nil:
		*option.Span, err = time.ParseDuration(text)
		if err != nil {
			return badRequest("%s is %q; expected a duration such as 1h", option.Param, text)
		}

	case *option.Text == "": // a text that the body has not set
		*option.Text = text

	case text != "" && text != *option.Text: // a text on which the query and the body disagree
		return badRequest("%s is %q in the query, and %q in the body", option.Param, text, *option.Text)
	}
	return err // only an invalid boolean leaves an error here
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
	return h.decode(c, maxOptions, into, rejectUnknownKeys)
}

// boolParam parses the boolean query parameter name. It is true if it is "1", "true" or empty, and false if it is "0",
// "false" or absent.
func boolParam(q url.Values, name string) (bool, error) {
	if !q.Has(name) {
		return false, nil
	}

	switch value := q.Get(name); value {
	case "0", "false":
		return false, nil
	case "", "1", "true":
		return true, nil
	default:
		return false, badRequest("%s is %q; it is 1 or 0", name, value)
	}
}
