package notify

import (
	"strings"
	"unicode"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// chat has the keys of a body that Slack's incoming webhooks read. All but Text turn formatting and previews off.
type chat struct {
	Text        string `json:"text"`
	Markdown    bool   `json:"mrkdwn"`
	Parse       string `json:"parse"`
	UnfurlLinks bool   `json:"unfurl_links"`
	UnfurlMedia bool   `json:"unfurl_media"`
}

// chatOf returns a chat message that displays text literally. It escapes &, < and >, which Slack treats as control
// characters. Slack-compatible chats ignore mrkdwn and parse, so it also breaks up mentions and URLs with a zero-width
// space.
func chatOf(product, installation, text string) chat {
	if installation != "" {
		product += " on " + installation
	}
	escape := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "://", ":\u200b//")
	line := strings.Join(strings.FieldsFunc(product+": "+text, unicode.IsControl), " ")
	return chat{Text: escape.Replace(line), Parse: "none"}
}

// summary describes the result of a run in one line.
func summary(e upgrade.Ending) string {
	text := e.Kind + " from " + e.From + " to " + e.To
	if e.By != "" {
		text += " by " + e.By
	}
	if e.Note.Reason != "" {
		text += " (" + e.Note.Reason + ")"
	}

	text += " " + e.Text
	if e.CancelNote.Reason != "" {
		text += " Cancelled because: " + e.CancelNote.Reason
	}
	if setAside := situation.SetAsideText(&e.Data); setAside != "" {
		text = strings.TrimSuffix(text, ".") + ". Warning: " + setAside + "; status shows where."
	}
	if e.Cut != nil { // restarts have aborted requests or jobs
		text = strings.TrimSuffix(text, ".") + ". Work was cut on " + situation.CutText(e.Cut) + "."
	}
	return withEvidence(text, e.Analysis)
}

// withEvidence appends the result of canary analysis, if there is one, to a sentence.
func withEvidence(text string, a *tracking.Analysis) string {
	if a == nil {
		return text
	}
	return strings.TrimSuffix(text, ".") + ". Canary analysis on " + a.Member + " (" + a.Verdict + "): " +
		situation.Comparison(*a) + "."
}
