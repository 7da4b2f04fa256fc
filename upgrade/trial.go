package upgrade

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// tendTrial tells the trial what this look has found, and ends it where the run
// that it belongs to waits for it no more: what the record says of this member
// then stays so.
func (o *Orchestrator) tendTrial(v decide.View) {
	s := o.started
	if s.UpgradedFrom == "" { // not on trial: nobody need wait for it
		select {
		case <-s.Trial.Over:
		default:
			o.confirmed()
		}
		return
	}
	s.Trial.Reached(time.Now())
	if err := s.Trial.Failure(); err != nil {
		o.c.Logger.Error("put the program from before back", "error", err)
	}
	j := s.Ledger.Now()
	if j.Confirmed || j.Phase != journal.PhaseReplacing && j.Phase != journal.PhaseRunning {
		return
	}
	if j.Run == v.Run.ID && v.Run.Status == tracking.Working && v.Run.Turn(o.self) != nil {
		return
	}
	if err := o.journalize(func(j *journal.Journal) { j.Phase, j.Confirmed = journal.PhaseRunning, true }); err != nil {
		o.c.Logger.Warn("write the journal", "error", err)
		return
	}
	o.confirmed()
}

// tendContact is called when the record is out of reach. Loss of contact is no
// reason to put a program back. But where this process reaches the members that
// lead the cluster, and they answer, it is not contact that is lost: the new
// program does not find its way into the cluster.
func (o *Orchestrator) tendContact(ctx context.Context, cause error) {
	s := o.started
	if s.UpgradedFrom == "" || o.peers.HTTP == nil || ctx.Err() != nil {
		return
	}
	select {
	case <-s.Trial.Over:
		return
	default:
	}
	s.Trial.ShutOut(time.Now(), o.contact(ctx, cause))
}

// contact says what is odd about the record being out of reach; "" if nothing:
// too few answer, or nobody of them leads.
func (o *Orchestrator) contact(ctx context.Context, cause error) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	members, err := o.c.Cluster.Members(ctx)
	if err != nil {
		return ""
	}
	type answer struct {
		m cluster.Member
		r PeerReport
	}
	answers := make(chan answer, len(members))
	asked, voters, count := 0, 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
		}
		if string(m.ID) == o.self {
			if m.Voter {
				count++
			}
			continue
		}
		asked++
		go func() {
			r, _ := o.peers.Report(ctx, m) // who does not answer says nothing
			answers <- answer{m, r}
		}()
	}
	var names []string
	leader := ""
	for range asked {
		a := <-answers
		if a.r.Member == "" {
			continue
		}
		names = append(names, a.r.Member)
		if a.m.Voter {
			count++
		}
		if a.r.Leader != "" && a.r.Leader != o.self {
			leader = a.r.Leader
		}
	}
	slices.Sort(names)
	if len(names) == 0 || leader == "" || count < cluster.Quorum(voters) {
		return ""
	}
	return fmt.Sprintf("does not find its way into the cluster, although %s answer and %s leads: %v", strings.Join(names, " "), leader, cause)
}

// guard is what the next program has to keep to; in a rollback that is the one
// that is kept, whose file has capabilities of its own. The file of any other gets
// those of this one.
func (o *Orchestrator) guard(back bool) *journal.Guard {
	s, g := o.started, o.c.guard(time.Duration(o.took.Load()))
	if g == nil {
		return nil
	}
	from := s.Program.Path
	if back {
		from = s.Program.PreviousPath()
	}
	g.ArgsSum, g.Capabilities, g.Others = journal.SumArgs(s.Start.Args), s.Rights.Expected(from), o.others()
	if dir, err := s.Start.WorkDir(); err == nil && s.Start.Umask != nil {
		g.Dir, g.Umask = []byte(dir), s.Start.Umask
	}
	return g
}

// withArgs is g with the arguments of the server as they are: a program of an earlier
// version knows them by nothing else.
func (o *Orchestrator) withArgs(g *journal.Guard) *journal.Guard {
	full := *g
	full.Args = o.started.Start.Args
	return &full
}

// others are the addresses of the other voters, as far as they are known.
func (o *Orchestrator) others() []string {
	if o.peers.HTTP == nil { // there are none
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	members, err := o.c.Cluster.Members(ctx)
	if err != nil {
		return nil
	}
	var all []string
	for _, m := range members {
		u, err := url.Parse(m.Addr)
		if string(m.ID) == o.self || !m.Voter || err != nil || u.Hostname() == "" {
			continue
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		all = append(all, net.JoinHostPort(u.Hostname(), port))
	}
	return all
}
