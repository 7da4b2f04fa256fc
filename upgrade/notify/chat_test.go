package notify

import (
	"encoding/json"
	"errors"
	"html"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// slack simulates an incoming webhook, and sends the displayed text to shown. Unlike Slack, it refuses a text that
// contains a mention, a link or markup.
func slack(shown chan<- string) http.HandlerFunc {
	active := regexp.MustCompile(`[<>&]|@\w|://`)
	entities := strings.NewReplacer("&amp;", "", "&lt;", "", "&gt;", "") // the only ones that Slack decodes
	return func(w http.ResponseWriter, r *http.Request) {
		var m map[string]any
		err := json.NewDecoder(r.Body).Decode(&m)
		switch text, _ := m["text"].(string); {
		case err != nil || r.Header.Get("Content-Type") != "application/json":
			http.Error(w, "invalid_payload", http.StatusBadRequest)
		case text == "":
			http.Error(w, "no_text", http.StatusBadRequest)
		case active.MatchString(entities.Replace(text)) || m["mrkdwn"] != false || m["parse"] != "none" || m["unfurl_links"] != false:
			http.Error(w, "not plain: "+text, http.StatusBadRequest)
		case r.Header.Get("Webhook-Signature") == "" && m["type"] != nil:
			http.Error(w, "an event without a signature", http.StatusBadRequest)
		default:
			shown <- strings.ReplaceAll(html.UnescapeString(text), "\u200b", "")
		}
	}
}

func TestSlackShowsUsersTextAsText(t *testing.T) {
	const typed = "<!channel> <@U1> @here <https://example.com|here> *bold* `code` &lt;"
	shown := make(chan string, 1)
	s := httptest.NewServer(slack(shown))
	defer s.Close()
	for _, secret := range []string{secret, "none"} {
		ended, err1 := Webhook(s.URL, secret)
		notify, err2 := Notices(s.URL, secret)
		e := ending()
		e.Note.Reason, e.Installation = typed, "web1"
		if err := errors.Join(err1, err2, ended(t.Context(), e)); err != nil {
			t.Fatal(err)
		}
		if got, want := <-shown, "kvd on web1: upgrade from 1.0.0 to 1.1.0 by jane <&> ("+typed+") failed: é"; got != want {
			t.Errorf("shown %q, want %q", got, want)
		}
		n := upgrade.Notice{Product: "kvd", Installation: "web1", Text: typed + "\nmore", At: time.Now()}
		if err := notify(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		if got := <-shown; got != "kvd on web1: "+typed+" more" {
			t.Errorf("shown %q", got)
		}
	}
}

func TestEvidenceIsSent(t *testing.T) {
	e := ending()
	e.Analysis = &tracking.Analysis{Member: "m2", Verdict: tracking.VerdictFailed,
		Before: tracking.Traffic{Seconds: 600, Requests: 6000, Failed: 6},
		After:  tracking.Traffic{Seconds: 16, Requests: 160, Failed: 160}}
	const text = ". Canary analysis on m2 (failed): requests/s 10 -&gt; 10, errors 0.1% -&gt; 100%."
	type message struct {
		Text string
		Data struct{ Analysis *tracking.Analysis }
	}
	got := make(chan message, 2)
	s, _ := hook(t, "/", func(_ http.ResponseWriter, r *http.Request) {
		var m message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			t.Error(err)
		}
		got <- m
	})
	for secret, want := range map[string]*tracking.Analysis{secret: e.Analysis, "none": nil} {
		ended, err1 := Webhook(s.URL, secret)
		notify, err2 := Notices(s.URL, secret)
		notice := upgrade.Notice{Type: "canary.alarm", At: time.Now(), Analysis: e.Analysis}
		if err := errors.Join(err1, err2, ended(t.Context(), e), notify(t.Context(), notice)); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if m := <-got; !strings.HasSuffix(m.Text, text) || !reflect.DeepEqual(m.Data.Analysis, want) {
				t.Errorf("secret %s: %q with %+v", secret, m.Text, m.Data.Analysis)
			}
		}
	}
}

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "99999999999999": maxEventAge, "Fri, 31 Dec 9999 23:59:59 GMT": maxEventAge,
		"": 0, "-1": 0, "soon": 0, "Fri, 31 Dec 1999 23:59:59 GMT": 0,
	} {
		_, send := hook(t, "/", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", value)
			w.WriteHeader(http.StatusTooManyRequests)
		})
		var asks interface{ RetryAfter() time.Duration }
		if err := send(t.Context(), ending()); !errors.As(err, &asks) || asks.RetryAfter() != want {
			t.Errorf("%q: %v, %v", value, err, asks)
		}
	}
}

func TestAnswerDoesNotGiveTheAddressAway(t *testing.T) {
	for _, padding := range []int{0, maxExcerpt - 24} { // the excerpt may end in the middle of it
		_, send := hook(t, "/services/T0/hunter2hunter2?sig=hunter3", func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, strings.Repeat(".", padding)+"no "+r.URL.RequestURI(), http.StatusNotFound)
		})
		if err := send(t.Context(), ending()); err == nil || strings.Contains(err.Error(), "hunter") {
			t.Error(err)
		}
	}
}

func TestCutWorkIsInTheText(t *testing.T) {
	e := ending()
	e.Cut = &tracking.CutWork{Total: 3, Lines: []tracking.Line{{Member: "m2", Text: "the stop failed"}}}
	if got := summary(e); !strings.HasSuffix(got, ". Work was cut on m2: the stop failed. And 2 more.") {
		t.Error(got)
	}
}

func TestWritesSetAsideAreInTheText(t *testing.T) {
	const path = "/var/lib/kvd/kvd.db.aside"
	cases := []struct {
		name string
		data tracking.DataOutcome
		want bool
	}{
		{name: "kept", data: tracking.DataOutcome{Outcome: tracking.DataKept}, want: false},
		{name: "replaced", data: tracking.DataOutcome{Outcome: tracking.DataReplaced, Text: path, Rest: path}, want: true},
		{name: "elsewhere", data: tracking.DataOutcome{Outcome: tracking.DataUnchecked, SetAside: true}, want: true},
	}
	for _, c := range cases {
		e := ending()
		e.Data = c.data

		got := summary(e)
		if strings.Contains(got, "writes were set aside") != c.want || strings.Contains(got, path) {
			t.Errorf("%s: %s", c.name, got)
		}
	}
}
