package screen

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// These are the events as JSON. Keys are added, never renamed or removed; readers skip types they do not know.
type (
	jsonHead struct {
		Type string    `json:"type"`
		At   time.Time `json:"at"`
	}
	jsonStep struct {
		jsonHead
		Step   string         `json:"step"`
		Text   string         `json:"text"`
		Fields map[string]any `json:"fields,omitempty"`
	}
	jsonUpload struct {
		jsonHead
		Bytes int64 `json:"bytes"`
		Total int64 `json:"total"`
	}
	jsonLine struct {
		jsonHead
		Seq    int    `json:"seq"`
		Member string `json:"member,omitempty"`
		Event  string `json:"event"` // type of the line
		Text   string `json:"text"`
	}
	jsonWaiting struct {
		jsonHead
		Waiting *tracking.Waiting `json:"waiting"` // null once it is over
	}
	jsonAnalysis struct {
		jsonHead
		Analysis *api.StatusAnalysis `json:"analysis"`
	}
	jsonSituation struct {
		jsonHead
		Situation api.Situation `json:"situation"`
	}
	jsonConnection struct {
		jsonHead
		State   string `json:"state"` // lost, back
		Planned bool   `json:"planned"`
		Error   string `json:"error,omitempty"`
		Through string `json:"through,omitempty"`
		Missed  int    `json:"missed,omitempty"`
	}
)

// jsonNow begins the object for an event of the type typ that is happening now.
func jsonNow(typ string) jsonHead { return jsonHead{typ, time.Now().UTC()} }
