package upgradetest

import (
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/localca"
)

// configure gives each member its arguments, environment and files, and expands BuildFlags.
func (h *rehearser) configure() error {
	ca, err := localca.New()
	if err != nil {
		return err
	}
	flags := h.expand(h.members[0], h.BuildFlags...)
	for _, m := range h.members {
		if !slices.Equal(flags, h.expand(m, h.BuildFlags...)) {
			return fmt.Errorf("Rehearsal.BuildFlags %q differ between members, which share one binary; "+
				"move their placeholders to Args, Env or Files", h.BuildFlags)
		}
		m.args, m.env = h.expand(m, h.Args...), h.expand(m, h.Env...)
		settings := slices.Concat(m.args, m.env)
		for name, text := range h.Files {
			if !filepath.IsLocal(name) {
				return fmt.Errorf("Rehearsal.Files: %q is outside the working directory; use a relative name", name)
			}
			text = h.expand(m, text)[0]
			settings = append(settings, text)
			m.WriteFile(name, []byte(text), 0o600)
		}
		h.unknown = regexp.MustCompile(`\{[a-z]+[:}]`).FindAllString(strings.Join(settings, " "), 10)
		if h.Members == 0 {
			continue
		}
		if i := slices.IndexFunc(settings, regexp.MustCompile(`\{(peers|join)[:}]`).MatchString); i >= 0 {
			return fmt.Errorf("%q has an incomplete placeholder; write it like {peers:{member}={host}:7000}", settings[i])
		}
		m.Label = "member " + m.name
		// This equals raftnode.MemberURI, without linking raft.
		identity := &url.URL{Scheme: "leaderlast", Opaque: "member:" + m.name}
		cert, key, err := ca.Issue(m.name, []*url.URL{identity}, []net.IP{net.ParseIP(h.values(m).Replace("{host}"))})
		if err != nil {
			return err
		}
		for name, text := range map[string][]byte{"ca.pem": ca.PEM(), "member.pem": cert, "member.key": key} {
			m.WriteFile(h.values(m).Replace("{certs}/"+name), text, 0o600)
		}
	}
	h.BuildFlags = flags
	return nil
}

// startAdvice returns the hint to print if the server under test does not start. It lists unknown placeholders in the
// settings, which are not refused because the server's own configuration may use braces.
func (h *rehearser) startAdvice() string {
	advice := "Make sure that Args, Env or Files give the old version its address, {addr}, and its key."
	if len(h.unknown) > 0 {
		advice += fmt.Sprintf(" These were not replaced: %q. Check their spelling, and Rehearsal.Members.", h.unknown)
	}
	return advice
}

// expand returns the user's settings in texts with placeholders such as {addr} filled in for member m, and with the
// test's throw-away keys in place of public keys.
func (h *rehearser) expand(m *member, texts ...string) (expanded []string) {
	for _, text := range texts {
		m.Must(h.keys.add(findKeys(text)...))
		text = h.keys.replace(text)
		if h.keys != nil && strings.Contains(text, keyPlaceholder) {
			m.Must(h.keys.add(keyPlaceholder))
			text = strings.ReplaceAll(text, keyPlaceholder, h.keys[keyPlaceholder].Public().String())
		}
		if h.Members > 0 {
			text = h.expandLists(m, text)
		}
		expanded = append(expanded, h.values(m).Replace(text))
	}
	return expanded
}

// expandLists expands the placeholders in a setting of member m that refer to other members: {peers:TEXT} repeats TEXT
// for every member, and {join:TEXT} fills it in for the member that m joins. TEXT may contain pairs of braces, as JSON
// does.
func (h *rehearser) expandLists(m *member, text string) string {
	at := regexp.MustCompile(`\{(peers|join):`).FindStringSubmatchIndex(text)
	if at == nil {
		return text
	}
	for i, depth := at[1], 1; i < len(text); i++ {
		switch text[i] {
		case '{':
			depth++
		case '}':
			depth--
		}
		if depth == 0 {
			return text[:at[0]] + h.list(m, text[at[2]:at[3]], text[at[1]:i]) + h.expandLists(m, text[i+1:])
		}
	}
	return text
}

// list expands one placeholder in a setting of member m. For the kind "peers", it fills in text for every member,
// separated by commas. For "join", it fills in text for the first member, which the others join, or returns "" if m is
// that member.
func (h *rehearser) list(m *member, kind, text string) string {
	listed := h.members
	if kind == "join" {
		h.joining, listed = true, h.members[:min(1, slices.Index(h.members, m))]
	}
	var items []string
	for _, peer := range listed {
		items = append(items, h.values(peer).Replace(text))
	}
	return strings.Join(items, ",")
}

// values returns a replacer for the simple placeholders of m, such as {addr}.
func (h *rehearser) values(m *member) *strings.Replacer {
	host, port, _ := net.SplitHostPort(m.Addr)
	pairs := []string{"{addr}", m.Addr, "{host}", host, "{port}", port, "{dir}", m.Dir}
	if h.Members > 0 {
		pairs = append(pairs, "{member}", m.name, "{number}", m.name[1:], "{certs}", filepath.Join(m.Root, "certs"))
	}
	return strings.NewReplacer(pairs...)
}
