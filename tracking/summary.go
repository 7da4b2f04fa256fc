package tracking

import (
	"encoding/json"
	"fmt"
)

// A Gist is the part of a Run that a member needs as long as it has nothing to do in it.
// Decoding it costs much less than DecodeRun.
type Gist struct {
	ID     string `json:"id"`
	Status Status `json:"status"`

	Turns []struct {
		Member string `json:"member"`
		To     string `json:"to"`
	} `json:"turns"`
}

// DecodeGist reads a Gist from the value of KeyRun. Its errors are those of DecodeRun,
// but it may not notice damage in the transcript.
func DecodeGist(data []byte) (Gist, error) {
	if len(data) == 0 {
		return Gist{}, nil
	}
	if run, _, found := cutLog(data); found {
		// Released binaries sort the keys of a run with unknown fields, so the status may follow the cut.
		if g, err := decodeGist(run); err == nil && g.Status != None {
			return g, nil
		}
	}
	return decodeGist(data)
}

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

// Names reports whether member has a turn, or is to take leadership over from a member
// that has one.
func (g Gist) Names(member string) bool {
	for _, t := range g.Turns {
		if t.Member == member || t.To == member {
			return true
		}
	}
	return false
}
