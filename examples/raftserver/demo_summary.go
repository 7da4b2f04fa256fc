package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// summary holds the results of the demo. --json prints it.
type summary struct {
	show.Outcome

	Break    string    `json:"break,omitempty"`
	Promised string    `json:"promised,omitempty"` // the documented outcome of Break
	Findings []finding `json:"findings"`

	Members      []memberSummary `json:"members"`
	Order        []string        `json:"order"` // member IDs in the order in which they finished
	LeaderBefore string          `json:"leader_before"`
	LeaderAfter  string          `json:"leader_after"`
	Handoffs     []leadership    `json:"handoffs"` // leadership changes observed during the run
	Killed       string          `json:"killed,omitempty"`
	KilledWhile  string          `json:"killed_while,omitempty"`

	Writes       tally     `json:"writes"`
	Lost         int       `json:"writes_lost"` // acknowledged writes that are missing at the end
	FirstLost    string    `json:"first_lost,omitempty"`
	Gap          ms        `json:"longest_write_gap_ms"` // longest time between acknowledged writes of any client
	GapAt        time.Time `json:"longest_write_gap_at"`
	Reads        tally     `json:"reads"`
	ReadsMissing int64     `json:"reads_missing"` // reads that did not find an acknowledged write

	Total     ms `json:"total_ms"`
	BareSum   ms `json:"bare_restarts_ms"` // total time of a plain restart of each member
	BareGap   ms `json:"bare_longest_write_gap_ms"`
	SteadySum ms `json:"min_healthy_ms"` // MinHealthy times the number of members
	StartUp   ms `json:"cluster_start_up_ms"`

	Status       string   `json:"status"`
	FinalState   string   `json:"final_state"`
	FailedMember string   `json:"failed_member,omitempty"`
	FailedReason string   `json:"failed_reason,omitempty"`
	Rollback     string   `json:"rollback,omitempty"` // status of the run that has undone a failed one
	Damaged      []string `json:"damaged,omitempty"`  // members that the final status reports as damaged
	Transcript   []string `json:"transcript"`
	Story        []string `json:"story,omitempty"` // the steps of a rollback

	Analysis *upgradeapi.StatusAnalysis `json:"analysis,omitempty"`

	Began time.Time `json:"began,omitzero"`
}

// memberSummary holds the results for one member.
type memberSummary struct {
	ID            string `json:"id"`
	URL           string `json:"url"`
	VersionBefore string `json:"version_before"`
	VersionAfter  string `json:"version_after"` // "" if it does not answer
	DigestBefore  string `json:"digest_before"`
	DigestAfter   string `json:"digest_after"` // digest of the installed binary
	PIDBefore     int    `json:"pid_before"`
	PIDAfter      int    `json:"pid_after"`
	NewBoot       bool   `json:"new_boot"` // the member has restarted, by exec or as a new process
	Took          ms     `json:"turn_ms"`
	Away          ms     `json:"away_ms"` // time in which it accepted no connections
	BareRestart   ms     `json:"bare_restart_ms"`
	Restarts      int    `json:"supervisor_restarts"`

	bootBefore string
}

// A finding is an expected outcome, and whether the demo observed it.
type finding struct {
	Promise string `json:"promise"`
	Seen    bool   `json:"seen"`
	Detail  string `json:"detail,omitempty"`
}

// addFinding records whether a promise was kept, and adds a problem if not. detail and args describe the observation.
func (s *summary) addFinding(ok bool, promise, detail string, args ...any) {
	f := finding{Promise: promise, Seen: ok, Detail: fmt.Sprintf(detail, args...)}
	s.Findings = append(s.Findings, f)
	if !ok {
		s.Problem("%s: %s", promise, f.Detail)
	}
}

// member returns the summary of a member, nil if there is none.
func (s *summary) member(id string) *memberSummary {
	for i := range s.Members {
		if s.Members[i].ID == id {
			return &s.Members[i]
		}
	}
	return nil
}

// A ms is a duration that is printed in milliseconds, in JSON too.
type ms time.Duration

func (d ms) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%.1f", time.Duration(d).Seconds()*1000), nil
}

func (d *ms) UnmarshalJSON(b []byte) error {
	var f float64
	if _, err := fmt.Sscan(string(b), &f); err != nil {
		return errors.New("no number of milliseconds")
	}
	*d = ms(f * float64(time.Millisecond))
	return nil
}

// String implements fmt.Stringer.
func (d ms) String() string {
	if time.Duration(d) < time.Second {
		return fmt.Sprintf("%.0f ms", time.Duration(d).Seconds()*1000)
	}
	return fmt.Sprintf("%.1f s", time.Duration(d).Seconds())
}
