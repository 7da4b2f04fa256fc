package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/peer"
)

// checkLimit is the time that another member has to judge its machine: less than who asks
// for all of it waits.
const checkLimit = 45 * time.Second

// checkOthers has the other members judge their own machines. left says why one did not,
// by member. Who does not answer at all is judged elsewhere.
func (o *Orchestrator) checkOthers(ctx context.Context, v decide.View, opt CheckOptions, unheard []string) (checks []Check, left map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	found, why := make([][]Check, len(v.Members)), make([]string, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		switch {
		case string(m.ID) == o.self:
		case o.peers.HTTP == nil:
			why[i] = "cannot be asked: Config.PeerClient of " + o.self + " is not set"
		case !m.Healthy && !slices.Contains(unheard, string(m.ID)):
			why[i] = "does not answer"
		default:
			all.Go(func() {
				report, err := o.checkOther(ctx, m, opt)
				if found[i] = report.Checks; err == nil {
					return
				}
				// One of an earlier version still says whether it is ready.
				found[i] = o.othersReady(ctx, only(v, m), opt.Skip, nil)
				switch why[i] = "has not said what it found: " + err.Error(); {
				case errors.Is(err, peer.ErrEarlier):
					why[i] = err.Error()
				case errors.Is(err, context.DeadlineExceeded):
					why[i] = fmt.Sprintf("has not said what it found within %v", checkLimit)
				}
			})
		}
	}
	all.Wait()
	left = map[string]string{}
	for i, m := range v.Members {
		checks = append(checks, found[i]...)
		if why[i] != "" {
			left[string(m.ID)] = why[i]
		}
	}
	return checks, left
}

// checkOther asks m, again while it is busy with the checks of others.
func (o *Orchestrator) checkOther(ctx context.Context, m cluster.Member, opt CheckOptions) (CheckReport, error) {
	for {
		report, err := o.peers.Check(ctx, m, opt)
		var no *Refusal
		if !errors.As(err, &no) || no.Kind != Busy || wait.For(ctx, lookRetry) != nil {
			return report, err
		}
	}
}

func only(v decide.View, m cluster.Member) decide.View {
	v.Members = []cluster.Member{m}
	return v
}

// ownChecks says who has judged its own machine; left says why one has not.
func ownChecks(v decide.View, left map[string]string) Check {
	k := Check{ID: api.CheckOwn, Severity: Blocker, Result: Pass, Title: "Every member has checked its own machine.",
		Why: "what is wrong with one machine shows on that machine alone"}
	var ids, why []string
	for _, m := range v.Members {
		if text := left[string(m.ID)]; text != "" {
			ids, why = append(ids, string(m.ID)), append(why, string(m.ID)+" "+text)
		}
	}
	if len(ids) == 1 {
		k.Title = ids[0] + " runs its checks when the upgrade starts, before any member is changed."
	} else if len(ids) > 1 {
		k.Title = strings.Join(ids, " ") + " run their checks when the upgrade starts, before any member is changed."
	}
	if len(ids) > 0 {
		k.Result, k.Seen = NotRun, strings.Join(why, "; ")
	}
	return k
}

// othersPause refuses where a member runs an earlier version: once that led it would not
// heed StartOptions.PauseAfter.
func (o *Orchestrator) othersPause(ctx context.Context, v decide.View) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, m := range v.Members {
		if string(m.ID) == o.self || o.peers.HTTP == nil || o.peers.Knows(ctx, m) {
			continue
		}
		return &Refusal{Kind: Unsupported, Reason: "EarlierVersion", Member: string(m.ID),
			Message: string(m.ID) + " runs an earlier version, which would not pause by itself",
			Remedy:  "start the upgrade without that, and pause it by hand"}
	}
	return nil
}

// silent says of the members that do not answer why not, as far as this one knows.
func (o *Orchestrator) silent(v decide.View) string {
	var why []string
	for _, m := range v.Members {
		if text := o.peers.Silent(m); text != "" && !m.Healthy && string(m.ID) != o.self {
			why = append(why, string(m.ID)+": "+text)
		}
	}
	return strings.Join(why, "; ")
}

// renewal is how long before its end a certificate should have been renewed: one that is
// renewed by itself is long before that, also if it is made for an hour.
func renewal(c peer.Certificate) time.Duration { return min(14*24*time.Hour, c.Life()/5) }

// certificateTime is the time for a look at the certificate of a server.
const certificateTime = 2 * time.Second

// dueCertificates begins to look at the certificates of the members that answer. What it
// returns waits for that, and says until when those are valid that should have been renewed.
// Who asks often hears what was seen within the last minute.
func (o *Orchestrator) dueCertificates(ctx context.Context, v decide.View) func() map[string]*time.Time {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	due := make([]*time.Time, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		if m.Healthy {
			all.Go(func() {
				c, err := o.peers.Certificate(ctx, m, time.Minute)
				if err == nil && !c.Until.IsZero() && time.Until(c.Until) < renewal(c) {
					due[i] = &c.Until
				}
			})
		}
	}
	return sync.OnceValue(func() map[string]*time.Time {
		defer cancel()
		all.Wait()
		found := map[string]*time.Time{}
		for i, m := range v.Members {
			found[string(m.ID)] = due[i]
		}
		return found
	})
}

// certificateChecks judge the certificates by which the members are known, but of those
// that are gone. One that will not outlast the run is in its way: a member that restarts
// after that would not be let in again.
func (o *Orchestrator) certificateChecks(ctx context.Context, v decide.View, gone []string) []Check {
	ctx, cancel := context.WithTimeout(ctx, certificateTime)
	defer cancel()
	run := o.c.MemberTimeout * time.Duration(len(v.Members))
	checks := make([]Check, len(v.Members))
	var all sync.WaitGroup
	for i, m := range v.Members {
		if !slices.Contains(gone, string(m.ID)) {
			all.Go(func() {
				if c, err := o.peers.Certificate(ctx, m, 0); err == nil && !c.Until.IsZero() {
					checks[i] = certificateCheck(string(m.ID), c, run, time.Now())
				}
			})
		}
	}
	all.Wait()
	return slices.DeleteFunc(checks, func(k Check) bool { return k.ID == "" })
}

// certificateCheck judges the certificate c of member for a run that may take as long.
func certificateCheck(member string, c peer.Certificate, run time.Duration, now time.Time) Check {
	end, left := c.Until.UTC().Format("2006-01-02 15:04 UTC"), c.Until.Sub(now)
	k := Check{ID: api.CheckCertificate, Member: member, Severity: Warning, Skippable: true, Result: Pass, At: now,
		Title: "Its certificate is valid until " + end + ".",
		Why:   "nobody talks to a server whose certificate has expired, the other members neither"}
	if left >= renewal(c) {
		return k
	}
	k.Result, k.Title = Fail, "The certificate of "+member+" expires soon."
	k.Seen = "valid until " + end
	k.Fix = Fix{Text: "renew it, and restart the server if it reads its certificate only at its start", Where: member}
	switch {
	case left <= 0:
		k.Severity, k.Title = Blocker, "The certificate of "+member+" has expired."
	case left < run:
		k.Severity, k.Title = Blocker, "The certificate of "+member+" may expire before the upgrade is over."
		k.Seen += "; the upgrade may take up to " + briefly(run)
	}
	return k
}

// briefly writes a duration without the units that it has none of.
func briefly(d time.Duration) string {
	text := d.Round(time.Second).String()
	if short, ok := strings.CutSuffix(text, "m0s"); ok {
		text = short + "m"
	}
	if short, ok := strings.CutSuffix(text, "h0m"); ok {
		text = short + "h"
	}
	return text
}
