package api

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// A PeerReport is what a member says of itself when another asks. It is asked
// for also while nothing is staged, and nothing is written for it.
type PeerReport struct {
	Member   string    `json:"member"`
	Boot     string    `json:"boot"`
	Version  string    `json:"version"`
	Program  string    `json:"program,omitempty"` // digest of what runs
	Platform string    `json:"platform"`
	Previous string    `json:"previous,omitempty"` // version of the program that is kept beside it
	Revoked  []string  `json:"revoked,omitempty"`  // keys that signed that one, and are not trusted there any more
	Reads    []int     `json:"reads"`              // record formats
	Writes   int       `json:"writes"`             // record format
	Ready    bool      `json:"ready"`              // as the host says
	Trouble  string    `json:"trouble,omitempty"`  // why it is not ready
	Journal  string    `json:"journal,omitempty"`  // why its journal cannot be read
	Leader   string    `json:"leader,omitempty"`   // if it was seen a moment ago
	At       time.Time `json:"at"`

	Features []string `json:"features,omitempty"` // as in tracking.Report, of the process Boot

	Zone string `json:"zone,omitempty"` // as in StatusMember

	OnTrial   bool `json:"on_trial,omitempty"`    // with or without a turn
	NoWayBack bool `json:"no_way_back,omitempty"` // as in StatusMember

	AtPath      string `json:"at_path,omitempty"`      // as in StatusMember
	ProgramPath string `json:"program_path,omitempty"` // as in StatusMember

	Output   []string `json:"output,omitempty"`    // as in StatusMember
	OutputOf string   `json:"output_of,omitempty"` // ID of the run that Output is of

	Route string `json:"route,omitempty"` // as in StatusAnalysis, of this member's result

	// Members are the IDs of the cluster, if this member is Leader. A member that was removed
	// may have no other way to learn of it.
	Members []string `json:"members,omitempty"`

	Data *StatusData `json:"data,omitempty"` // as in StatusMember

	Room *PeerRoom `json:"room,omitempty"` // for a new archive; nil if that is not known

	Floor  uint64      `json:"floor,omitempty"`  // the lowest counter that it accepts
	Failed []string    `json:"failed,omitempty"` // versions that were put back on its machine
	Bake   *StatusBake `json:"bake,omitempty"`
	Feed   *PeerFeed   `json:"feed,omitempty"` // nil if it follows none

	Setback PeerSetback  `json:"setback,omitzero"`
	Old     []OldProcess `json:"old_processes,omitempty"` // as in StatusMember
	Damaged string       `json:"damaged,omitempty"`       // as in StatusMember

	// ReadyTimedOut is true if the Ready hook has not returned in time, as opposed to having returned an error.
	ReadyTimedOut bool `json:"ready_timed_out,omitempty"`
}

// A PeerSetback is the last automatic rollback of a member.
type PeerSetback struct {
	Version string    `json:"version"` // that was rolled back
	At      time.Time `json:"at"`
	Excused bool      `json:"excused,omitempty"` // the previous binary has failed in the same way
	Pending bool      `json:"pending,omitempty"` // the previous binary is still being monitored for that failure
}

// A PeerFeed is what a member knows of the feed.
type PeerFeed struct {
	Serial    uint64            `json:"serial"`
	CheckedAt time.Time         `json:"checked_at,omitzero"` // when it last asked the source itself
	Failures  int               `json:"failures,omitempty"`  // of those requests, in a row
	Problem   *tracking.Waiting `json:"problem,omitempty"`   // with the last one
	Obstacle  *tracking.Waiting `json:"obstacle,omitempty"`  // that its last automatic step has met
	Received  int64             `json:"received,omitempty"`  // bytes of the download that it is making

	CacheAge time.Duration `json:"cache_age_ns,omitempty"` // as in StatusFeed

	// ObstacleVersion is the version of the release that Obstacle blocks.
	ObstacleVersion string `json:"obstacle_version,omitempty"`
}

// A SignedFeed is the feed as one member gives it to another, which verifies it for itself.
type SignedFeed struct {
	File []byte               `json:"file"`
	Seen map[string]time.Time `json:"seen"` // when each release was first seen
}

// PeerRoom is the room on the disk of a member's archive store.
type PeerRoom struct {
	Free int64 `json:"free"` // bytes
	Most int64 `json:"most"` // that a new archive and what is in it may take; the rest is the server's own
}
