package runstate

import (
	"encoding/json"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// A Gist is a summary of a [Run], from which a member can see whether the run currently involves it. Decoding it is
// much cheaper than [DecodeRun].
type Gist struct {
	// ID is the ID of the run.
	ID string `json:"id"`

	// Status is the overall state of the run.
	Status tracking.Status `json:"status"`

	// Turns lists each Member that is currently upgrading, and the member To which it is transferring leadership, if
	// any.
	Turns []struct {
		Member string `json:"member"`
		To     string `json:"to"`
	} `json:"turns"`
}

// DecodeGist decodes only a summary of the value stored under [KeyRun]. It returns the same errors as [DecodeRun], but
// may miss corruption in the event log.
func DecodeGist(data []byte) (Gist, error) {
	if len(data) == 0 {
		return Gist{}, nil
	}
	if run, _, found := cutLog(data); found {
		// A stored run with unknown fields may have its keys sorted, so that the status follows the cut.
		if g, err := decodeGist(run); err == nil && g.Status != tracking.None {
			return g, nil
		}
	}
	return decodeGist(data)
}

// decodeGist decodes only the ID, status and active turns from the JSON of a run.
func decodeGist(data []byte) (Gist, error) {
	if _, err := checkFormat(data); err != nil {
		return Gist{}, fmt.Errorf("tracking: decode %s: %w", KeyRun, err)
	}
	var g Gist
	if err := json.Unmarshal(data, &g); err != nil {
		return Gist{}, damaged(KeyRun, err)
	}
	return g, nil
}

// Names reports whether the run currently involves member: it is upgrading, or is to take over leadership from a member
// that is.
func (g Gist) Names(member string) bool {
	for _, t := range g.Turns {
		if t.Member == member || t.To == member {
			return true
		}
	}
	return false
}
