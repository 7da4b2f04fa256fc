package screen

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// An Outage is a period in which no server responds to a watch.
type Outage struct {
	Planned bool
	Run     string // "upgrade" or "rollback"
	Product string
	Member  string // the member that the watch was connected to
	Single  bool   // there is no other member
	Since   time.Time
	Tries   int
	Err     error
	Targets string // the servers being tried

	NoDatabase bool // a member of a fleet has answered during this outage that it cannot reach the database

	// These fields are set once a server responds again.
	Through string
	Took    time.Duration
	Missed  int // lines of the transcript that are no longer available
	Follow  int // lines that were written meanwhile
}

// foundText returns the message that a watch has reconnected after the outage o, to follow the label "watching". It
// returns "" if there is nothing to say.
func foundText(o Outage) string {
	through := term.Clean(o.Through)

	// o.Missed counts the log lines that are lost for good. A planned outage is the restart of a member.
	switch {
	case o.Planned && o.Missed > 0:
		return fmt.Sprintf("again; %s no longer available", humanize.Count(o.Missed, "line", "lines"))
	case o.Planned && o.Single:
		return ""
	case o.Planned:
		return term.Clean(o.Member) + " is restarting; watching through " + through
	}

	return "again through " + through + " after " + term.SpanText(o.Took) + missedLinesSuffix(o)
}

// missedLinesSuffix mentions the log lines that were lost in the outage o, or else those that were written during it
// and are printed next. It returns "" if there are none.
func missedLinesSuffix(o Outage) string {
	switch {
	case o.Missed > 0:
		return fmt.Sprintf("; %s no longer available", humanize.Count(o.Missed, "line", "lines"))
	case o.Follow == 1:
		return ", 1 missed line follows"
	case o.Follow > 1:
		return fmt.Sprintf(", %d missed lines follow", o.Follow)
	}
	return ""
}

// causeText formats a connection error with the host, but without the request's method and path.
func causeText(err error) string {
	if call, ok := errors.AsType[*url.Error](err); ok {
		if to, bad := url.Parse(call.URL); bad == nil {
			return term.Clean(to.Host + ": " + call.Err.Error())
		}
	}
	return term.OneLine(err.Error())
}

// cutOffOutageText returns the message for a watch whose outage o is a lost quorum or database, and otherwise "".
func cutOffOutageText(o Outage) string {
	var refusal *api.Refusal
	switch {
	case !errors.As(o.Err, &refusal):
		return ""
	case refusal.Reason == reasons.NoQuorum:
		return term.Clean(refusal.Message) + "; the " + o.Run + " waits until you " + term.Clean(refusal.Remedy)
	case refusal.Reason == reasons.RecordUnavailable && o.NoDatabase:
		return term.OneLine(refusal.Message) + "; the " + o.Run + " waits: " + term.Clean(refusal.Remedy)
	}
	return ""
}
