package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A certificate that may expire during the run blocks it, and one that expires soon causes a warning. An automatically
// renewed certificate passes, however short its lifetime.
func TestCertificateCheck(t *testing.T) {
	const day, run = 24 * time.Hour, 3 * time.Hour
	now := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		life, left time.Duration
		result     api.Result
		severity   api.Severity
		text       string
	}{
		"new":                     {365 * day, 300 * day, api.Pass, api.Warning, "2027-10-16"},
		"within two weeks":        {365 * day, 13 * day, api.Fail, api.Warning, "The certificate of m3 expires soon."},
		"a month, three weeks on": {30 * day, 9 * day, api.Pass, api.Warning, "valid until"},
		"a month, nearly over":    {30 * day, 5 * day, api.Fail, api.Warning, "expires soon"},
		"over during the run":     {30 * day, 2 * time.Hour, api.Fail, api.Blocker, "up to 3h"},
		"over":                    {30 * day, -time.Minute, api.Fail, api.Blocker, "The certificate of m3 has expired."},
		"renewed every hour":      {time.Hour, 20 * time.Minute, api.Pass, api.Warning, "valid until"},
		"an hour, not renewed":    {time.Hour, 5 * time.Minute, api.Fail, api.Blocker, "may expire before"},
	} {
		end := now.Add(c.left)
		k := certificateCheck("m3", Certificate{From: end.Add(-c.life), Until: end}, run, now)
		if k.Result != c.result || k.Severity != c.severity || !strings.Contains(k.Title+" "+k.Seen, c.text) {
			t.Errorf("%s: %+v", name, k)
		}
		if k.Result == api.Fail && (k.Fix.Text == "" || k.Fix.Where != "m3" || !k.Skippable) {
			t.Errorf("%s: no way out: %+v", name, k)
		}
	}
}
