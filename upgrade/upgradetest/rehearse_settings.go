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

// listPattern matches {peers:TEXT} and {join:TEXT}, where TEXT may contain simple placeholders.
const listPattern = `\{(peers|join):((?:[^{}]|\{[a-z]+\})*)\}`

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
			m.WriteFile(name, []byte(h.expand(m, text)[0]), 0o600)
		}
		if h.Members == 0 {
			continue
		}
		if i := slices.IndexFunc(settings, regexp.MustCompile(`\{(peers|join)\b`).MatchString); i >= 0 {
			return fmt.Errorf("%q has an incomplete placeholder; write it like {peers:{member}={host}:7000}", settings[i])
		}
		identity := &url.URL{Scheme: "leaderlast", Opaque: "member:" + m.name} // raftnode.MemberURI, without linking raft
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

// expand replaces the placeholders and the public keys in the author's settings for m.
func (h *rehearser) expand(m *member, texts ...string) (expanded []string) {
	for _, text := range texts {
		m.Must(h.keys.add(findKeys(text)...))
		text = h.keys.replace(text)
		if h.keys != nil && strings.Contains(text, keyPlaceholder) {
			m.Must(h.keys.add(keyPlaceholder))
			text = strings.ReplaceAll(text, keyPlaceholder, h.keys[keyPlaceholder].Public().String())
		}
		if h.Members > 0 {
			text = regexp.MustCompile(listPattern).ReplaceAllStringFunc(text, func(s string) string { return h.list(m, s) })
		}
		expanded = append(expanded, h.values(m).Replace(text))
	}
	return expanded
}

// list expands a match of listPattern for m.
func (h *rehearser) list(m *member, placeholder string) string {
	kind, text, _ := strings.Cut(placeholder[1:len(placeholder)-1], ":")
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

// values replaces the simple placeholders of m.
func (h *rehearser) values(m *member) *strings.Replacer {
	host, port, _ := net.SplitHostPort(m.Addr)
	pairs := []string{"{addr}", m.Addr, "{host}", host, "{port}", port, "{dir}", m.Dir}
	if h.Members > 0 {
		pairs = append(pairs, "{member}", m.name, "{number}", m.name[1:], "{certs}", filepath.Join(m.Root, "certs"))
	}
	return strings.NewReplacer(pairs...)
}
