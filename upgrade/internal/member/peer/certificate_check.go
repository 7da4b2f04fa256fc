package peer

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// renewBefore is how long before its end a certificate should have been renewed. Automatic renewal
// comes long before that, even for a certificate that is valid for an hour.
func renewBefore(c Certificate) time.Duration { return min(14*24*time.Hour, c.Lifetime()/5) }

// DueCertificates starts to look at the certificates of the healthy members, this one included. The
// function that it returns waits for that, and gives the end of each that should have been renewed,
// by ID. What was seen within the last minute is used again.
func (o *Others) DueCertificates(ctx context.Context, members []cluster.Member) func() map[string]*time.Time {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	due := make([]*time.Time, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		if m.Healthy {
			all.Go(func() {
				c, err := o.client.Certificate(ctx, m, time.Minute)
				if err == nil && !c.Until.IsZero() && time.Until(c.Until) < renewBefore(c) {
					due[i] = &c.Until
				}
			})
		}
	}
	return sync.OnceValue(func() map[string]*time.Time {
		defer cancel()
		all.Wait()
		found := map[string]*time.Time{}
		for i, m := range members {
			found[string(m.ID)] = due[i]
		}
		return found
	})
}

// CheckCertificates checks the certificates of members, this one included, for a run that may take
// as long as run. One that expires before that blocks the run: a member that restarts afterwards
// would not be let in again.
func (o *Others) CheckCertificates(ctx context.Context, members []cluster.Member, run time.Duration) []api.Check {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	checks := make([]api.Check, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() {
			if c, err := o.client.Certificate(ctx, m, 0); err == nil && !c.Until.IsZero() {
				checks[i] = certificateCheck(string(m.ID), c, run, time.Now())
			}
		})
	}
	all.Wait()
	return slices.DeleteFunc(checks, func(k api.Check) bool { return k.ID == "" })
}

// certificateCheck checks the certificate c of member for a run that may take as long as run.
func certificateCheck(member string, c Certificate, run time.Duration, now time.Time) api.Check {
	end, left := c.Until.UTC().Format("2006-01-02 15:04 UTC"), c.Until.Sub(now)
	k := api.Check{ID: api.CheckCertificate, Member: member, Severity: api.Warning, Skippable: true, Result: api.Pass, At: now,
		Title: "Its certificate is valid until " + end + ".",
		Why:   "clients and other members reject a server whose certificate has expired"}
	if left >= renewBefore(c) {
		return k
	}
	k.Result, k.Title = api.Fail, "The certificate of "+member+" expires soon."
	k.Seen = "valid until " + end
	k.Fix = api.Fix{Text: "renew it, and run restart if the server reads its certificate only at its start", Where: member}
	switch {
	case left <= 0:
		k.Severity, k.Title = api.Blocker, "The certificate of "+member+" has expired."
	case left < run:
		k.Severity, k.Title = api.Blocker, "The certificate of "+member+" may expire before the upgrade is over."
		k.Seen += "; the upgrade may take up to " + formatDuration(run)
	}
	return k
}

// formatDuration writes a duration without its trailing zero units.
func formatDuration(d time.Duration) string {
	text := d.Round(time.Second).String()
	if short, ok := strings.CutSuffix(text, "m0s"); ok {
		text = short + "m"
	}
	if short, ok := strings.CutSuffix(text, "h0m"); ok {
		text = short + "h"
	}
	return text
}
