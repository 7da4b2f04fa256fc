package main

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// members lists the servers from the --member flags. The raft configuration decides which of them belong to the
// cluster.
type members []member

type member struct {
	id   string
	peer string // host:port for the other members
	url  string // URL of the API

	// later marks a member that is not part of the initial cluster, and joins on its first start.
	later bool
}

// parseMembers reads id=host:port,url[,later] of each member.
func parseMembers(texts []string) (members, error) {
	var ms members
	for _, text := range texts {
		m, err := parseMember(text)
		if err != nil {
			return nil, fmt.Errorf("--member %q: %w", text, err)
		}
		for _, other := range ms {
			switch {
			case other.id == m.id:
				return nil, fmt.Errorf("--member %q: there is a member %s already", text, m.id)
			case other.peer == m.peer, other.url == m.url:
				return nil, fmt.Errorf("--member %q: %s has this address already", text, other.id)
			}
		}
		ms = append(ms, m)
	}

	if len(ms) == 0 {
		return nil, errors.New("no --member: name every member, this one too")
	}
	return ms, nil
}

// parseMember reads id=host:port,url[,later].
func parseMember(text string) (member, error) {
	text = strings.TrimSpace(text)
	if strings.Count(text, "=") > 1 {
		return member{}, fmt.Errorf("names several members, and each has a --member of its own: write %s",
			asMemberFlags(text))
	}

	// If a separator is missing, the parts after it are empty.
	id, addresses, _ := strings.Cut(text, "=")
	peer, rest, _ := strings.Cut(addresses, ",")
	url, later := strings.CutSuffix(rest, ",later")
	m := member{
		id:    strings.TrimSpace(id),
		peer:  strings.TrimSpace(peer),
		url:   strings.TrimRight(strings.TrimSpace(url), "/"),
		later: later,
	}

	if m.id == "" || m.peer == "" || m.url == "" {
		return m, errors.New("is not id=host:port,url, such as m1=127.0.0.1:9101,https://127.0.0.1:9111")
	}
	if err := web.CheckAddress(m.peer); err != nil {
		return m, err
	}
	return m, web.CheckURL(m.url, "https")
}

// asMemberFlags rewrites a list of several members as separate --member flags, to suggest in an error message.
func asMemberFlags(list string) string {
	isSeparator := func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }

	var flags []string
	for _, part := range strings.FieldsFunc(list, isSeparator) {
		startsMember := strings.Contains(part, "=") || len(flags) == 0
		if startsMember {
			flags = append(flags, "--member "+part)
		} else {
			flags[len(flags)-1] += "," + part
		}
	}
	return strings.Join(flags, " ")
}

func (ms members) get(id string) (member, bool) {
	for _, m := range ms {
		if m.id == id {
			return m, true
		}
	}
	return member{}, false
}

// servers returns the initial raft configuration.
func (ms members) servers() (list []raft.Server) {
	for _, m := range ms {
		if !m.later {
			list = append(list, raft.Server{ID: raft.ServerID(m.id), Address: raft.ServerAddress(m.peer)})
		}
	}
	return list
}

// bootstrap returns the initial raft configuration for member id. For a member that joins later, it instead returns the
// peers to trust until it has received the configuration.
func (ms members) bootstrap(id string) (bootstrap []raft.Server, trust []raft.ServerID) {
	initial := ms.servers()
	if self, _ := ms.get(id); !self.later {
		return initial, nil
	}

	for _, server := range initial {
		trust = append(trust, server.ID)
	}
	return nil, trust
}

// apiURL returns the API URL of a raft server, or "" if no --member flag names it.
func (ms members) apiURL(s raft.Server) string {
	m, _ := ms.get(string(s.ID))
	return m.url
}

// urls returns the API URLs of all members, starting with that of self.
func (ms members) urls(self string) []string {
	urls := []string{}
	for _, m := range ms {
		if m.id == self {
			urls = append([]string{m.url}, urls...)
		} else {
			urls = append(urls, m.url)
		}
	}
	return urls
}

// peer returns the address at which the other members reach member id.
func (ms members) peer(id string) string {
	m, _ := ms.get(id)
	return m.peer
}

// raft returns the raft settings. A single member gets short timeouts, so that it elects itself at once.
func (ms members) raft() *raft.Config {
	c := raft.DefaultConfig()
	if len(ms) == 1 {
		c.HeartbeatTimeout = 20 * time.Millisecond
		c.ElectionTimeout = 20 * time.Millisecond
		c.LeaderLeaseTimeout = 20 * time.Millisecond
	}
	return c
}
