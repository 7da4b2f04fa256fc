package tracking

import (
	"github.com/leaderlast/leaderlast/internal/extrajson"
)

// Extra holds the fields of a JSON object that this library version does not know, encoded as a JSON object. It is ""
// if there are none.
//
// Old and new binaries share the upgrade state during an upgrade, so a field that one of them adds must survive a
// rewrite by the other. Every object of a run, plan, report or history has its own Extra: a [Turn] that is modified
// keeps it, a new Turn has none, and it is removed with the Turn.
type Extra string

// These objects keep their unknown fields also when package json is called on them directly. Each
// is marshalled through a type without its methods, to avoid endless recursion. A new type needs
// no such methods: see package extrajson.

type (
	plainTurn    Turn
	plainWaiting Waiting
	plainLine    Line
	plainRules   Rules
)

// MarshalJSON encodes t as JSON, including the unknown fields preserved in t.Extra.
func (t Turn) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainTurn(t)) }

// UnmarshalJSON decodes data into t, and preserves unknown fields in t.Extra.
func (t *Turn) UnmarshalJSON(data []byte) error {
	*t = Turn{}
	return extrajson.Decode(data, (*plainTurn)(t))
}

// MarshalJSON encodes w as JSON, including the unknown fields preserved in w.Extra.
func (w Waiting) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainWaiting(w)) }

// UnmarshalJSON decodes data into w, and preserves unknown fields in w.Extra.
func (w *Waiting) UnmarshalJSON(data []byte) error {
	*w = Waiting{}
	return extrajson.Decode(data, (*plainWaiting)(w))
}

// MarshalJSON encodes l as JSON, including the unknown fields preserved in l.Extra.
func (l Line) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainLine(l)) }

// UnmarshalJSON decodes data into l, and preserves unknown fields in l.Extra.
func (l *Line) UnmarshalJSON(data []byte) error {
	*l = Line{}
	return extrajson.Decode(data, (*plainLine)(l))
}

// MarshalJSON encodes r as JSON, including the unknown fields preserved in r.Extra.
func (r Rules) MarshalJSON() ([]byte, error) { return extrajson.Encode(plainRules(r)) }

// UnmarshalJSON decodes data into r, and preserves unknown fields in r.Extra.
func (r *Rules) UnmarshalJSON(data []byte) error {
	*r = Rules{}
	return extrajson.Decode(data, (*plainRules)(r))
}
