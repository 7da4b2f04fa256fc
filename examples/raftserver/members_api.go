package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// joinIfNew asks the other members to add this one to the cluster, and retries until one does or ctx is done. It does
// nothing unless this member is marked "later" and has not joined yet.
func (s *server) joinIfNew(ctx context.Context) {
	if !s.needsToJoin() {
		return
	}

	client := &http.Client{
		Timeout: leaderTimeout,
		Transport: &http.Transport{
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{RootCAs: s.tls.RootCAs, MinVersion: tls.VersionTLS12},
		},
	}
	for {
		for _, other := range s.members {
			if other.id == s.id {
				continue
			}
			err := s.requestJoin(ctx, client, other)
			if err == nil {
				s.log.Info("joined the cluster", "through", other.id)
				return
			}
			s.log.Warn("join the cluster", "through", other.id, "error", err)
		}

		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// needsToJoin reports whether this member is marked "later", and is known to be missing from the raft configuration.
func (s *server) needsToJoin() bool {
	if self, _ := s.members.get(s.id); !self.later {
		return false
	}

	future := s.node.Raft().GetConfiguration()
	if future.Error() != nil {
		return false
	}
	isSelf := func(server raft.Server) bool { return server.ID == raft.ServerID(s.id) }
	return !slices.ContainsFunc(future.Configuration().Servers, isSelf)
}

// requestJoin asks the member m to add this one to the cluster.
func (s *server) requestJoin(ctx context.Context, client *http.Client, m member) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, m.url+"/api/v3/members/"+s.id, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+s.auth.Token(web.DefaultUser, time.Minute))

	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusNoContent {
		return fmt.Errorf("%s: %s", req.URL, res.Status)
	}
	return nil
}

// A userHandler handles the request of an authenticated user.
type userHandler = func(w http.ResponseWriter, r *http.Request, user string)

// forAdmin wraps f to reject read-only users with 403.
func (a *api) forAdmin(f userHandler) userHandler {
	return func(w http.ResponseWriter, r *http.Request, user string) {
		if user != web.DefaultUser {
			web.Fail(w, r, http.StatusForbidden, user+" may look, and only "+web.DefaultUser+" may change the members")
			return
		}
		f(w, r, user)
	}
}

// A clusterMember is an entry in the response to GET /api/v3/members.
type clusterMember struct {
	ID      string `json:"id"`
	Role    string `json:"role"` // leader, voter or non-voter
	Healthy bool   `json:"healthy"`
	Peer    string `json:"peer"` // address for the other members
	URL     string `json:"url"`
}

// A clusterView is the cluster as the member By knows it.
type clusterView struct {
	Members []clusterMember `json:"members"`
	By      string          `json:"by"`

	// InTouch reports whether By has heard from the leader. If not, the health of the other members may be stale, or
	// unknown right after a start. It is nil in the responses of older versions.
	InTouch *bool `json:"in_touch"`

	// Apart lists the members that responded to the client but had no contact with the leader.
	Apart []string `json:"-"`
}

// listMembers serves the list of members. Without contact to the leader, it serves this member's local view.
func (a *api) listMembers(w http.ResponseWriter, r *http.Request, _ string) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	inTouch := a.node.Barrier(ctx) == nil // also waits for a recent membership change to arrive
	cancel()

	configuration := a.node.Raft().GetConfiguration()
	states, membersErr := a.node.Membership().Members(r.Context())
	if err := errors.Join(configuration.Error(), membersErr); err != nil {
		web.Fail(w, r, http.StatusServiceUnavailable, err.Error())
		return
	}

	list := []clusterMember{}
	for _, server := range configuration.Configuration().Servers {
		entry := clusterMember{
			ID:   string(server.ID),
			Role: "non-voter",
			Peer: string(server.Address),
			URL:  a.members.apiURL(server),
		}
		if server.Suffrage == raft.Voter {
			entry.Role = "voter"
		}

		for _, state := range states {
			if string(state.ID) != entry.ID {
				continue
			}
			entry.Healthy = state.Healthy
			if state.Leader {
				entry.Role = "leader"
			}
			// A view in which this member itself is unhealthy is not up to date.
			if entry.ID == a.id && !state.Healthy {
				inTouch = false
			}
		}
		list = append(list, entry)
	}
	web.Reply(w, http.StatusOK, clusterView{Members: list, By: a.id, InTouch: &inTouch})
}

// addMember adds a voter to the cluster. It must be listed in this server's --member flags.
func (a *api) addMember(w http.ResponseWriter, r *http.Request, _ string) {
	id := r.PathValue("id")
	m, ok := a.members.get(id)
	if !ok {
		web.Fail(w, r, http.StatusNotFound,
			"no --member names "+id+" here: start this member again with the full list, "+id+" in it with ,later")
		return
	}

	const asVoter = true
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	if err := a.node.Join(ctx, raft.ServerID(m.id), raft.ServerAddress(m.peer), asVoter); err != nil {
		web.Fail(w, r, http.StatusServiceUnavailable, err.Error())
		return
	}
	web.Reply(w, http.StatusNoContent, nil)
}

// removeMember removes another member from the cluster, so that a damaged one can rejoin with empty data, or a
// permanently lost one no longer counts.
func (a *api) removeMember(w http.ResponseWriter, r *http.Request, _ string) {
	id := r.PathValue("id")
	if id == a.id {
		web.Fail(w, r, http.StatusConflict, "this is "+id+" itself: ask another member to remove it")
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	if err := a.node.Remove(ctx, raft.ServerID(id)); err != nil {
		web.Fail(w, r, http.StatusServiceUnavailable, err.Error())
		return
	}
	web.Reply(w, http.StatusNoContent, nil)
}

// withRepairAdvice adds the commands for restoring a replica from the other members to an error about damaged raft
// data. It returns other errors unchanged.
func (s *server) withRepairAdvice(err error) error {
	if !errors.Is(err, raftnode.ErrDamaged) || len(s.members) < 2 {
		return err
	}

	self, _ := s.members.get(s.id)
	dir := filepath.Join(s.dir, "raft")
	what, _, _ := strings.Cut(err.Error(), "; the other members have them") // drop the library's generic advice
	return fmt.Errorf(`%s
The other members have them. To get them from there:
  %s members remove %s   # where another member runs
  mv %s %s   # here
Then start this one with  --member %s=%s,%s,later`,
		what, product, s.id, shellquote.Join(dir), shellquote.Join(dir+".damaged"), self.id, self.peer, self.url)
}
