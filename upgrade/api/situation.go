package api

import (
	"fmt"
	"time"
)

// A Situation is what a [Status] means for an operator. The commands and the status page display it. Its size does not
// grow with the number of members. Its texts quote the application, so escape them for the place where you show them.
type Situation struct {
	// State classifies the status for scripts.
	State State `json:"state"`
	// Severity and Headline are those of the first finding.
	Severity Severity `json:"severity"`
	Headline string   `json:"headline"`
	// Serving counts the members that serve clients.
	Serving Serving `json:"serving"`
	// Left estimates the run's remaining time. It is 0 if the run is blocked or over.
	Left time.Duration `json:"left_ns,omitempty"`
	// Start is how long a restart may take, for a client that has lost its connection.
	Start time.Duration `json:"start_ns"`
	// Findings lists what an operator should know, the worst first. It is never empty.
	Findings []Finding `json:"findings"`
	// Next lists what to do, the most promising first.
	Next []Step `json:"next,omitempty"`
}

// A State is the name of an exit code of "status --exit-code", such as "ok", "paused" or "alarm".
type State string

// A Finding is one fact in a [Situation].
type Finding struct {
	// Topic is the kind of fact, such as "run" or "canary".
	Topic string `json:"topic"`
	// Severity is "critical", "warning", "info" or "ok".
	Severity Severity `json:"severity"`
	// Headline and Detail describe the fact, each without a final full stop.
	Headline string `json:"headline"`
	Detail   string `json:"detail,omitempty"`
	// Members lists the first 50 affected members.
	Members []string `json:"members,omitempty"`
	// Then happens at Deadline unless something changes.
	Then     string    `json:"then,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`
}

// A Step is something to do next. A step without a command is manual, and has to be done before the commands that
// follow it. The commands are alternatives, and the server accepts each of them.
type Step struct {
	// Text describes the step.
	Text string `json:"text"`
	// Command holds the subcommand and its flags. The subcommand "FILE" stands for an archive to install.
	Command []string `json:"command,omitempty"`
	// Member is the member on whose machine the command must run, or "" if it can run anywhere.
	Member string `json:"member,omitempty"`
	// Optional marks a command that is possible, but solves none of the problems that the findings report.
	Optional bool `json:"optional,omitempty"`
}

// Serving counts the members that serve clients.
type Serving struct {
	// Count of Total members serve.
	Count int `json:"count"`
	Total int `json:"total"`
	// Needed is MinAvailable in a fleet, and at least 1.
	Needed int `json:"needed"`
	// Why says why the other members do not serve.
	Why string `json:"why,omitempty"`
}

// String returns a sentence such as "2 of 3 members are serving".
func (s Serving) String() string {
	switch {
	case s.Total == 1 && s.Count == 1:
		return "The server is serving"
	case s.Total == 1:
		return "The server is not serving"
	}
	return fmt.Sprintf("%d of %d members are serving", s.Count, s.Total)
}
