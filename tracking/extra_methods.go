package tracking

// These objects keep their unknown fields also when package json is called on them directly. Each
// is marshalled through a type without its methods, to avoid endless recursion. A new type needs
// no such methods: see isBare.

type (
	plainArchive  Archive
	plainTurn     Turn
	plainWaiting  Waiting
	plainLine     Line
	plainRules    Rules
	plainLastWord LastWord
	plainBack     Back
)

// decodeNested decodes a nested JSON object into the struct that v points to, and returns the unknown fields, so that
// they can be written back. It accepts null as an absent object.
func decodeNested(data []byte, v any) (Extra, error) {
	if string(data) == "null" {
		return "", nil
	}
	return decode(data, v)
}

// MarshalJSON encodes a as JSON, including the unknown fields preserved in a.Extra.
func (a Archive) MarshalJSON() ([]byte, error) { return encode(plainArchive(a)) }

// UnmarshalJSON decodes data into a, and preserves unknown fields in a.Extra.
func (a *Archive) UnmarshalJSON(data []byte) (err error) {
	*a = Archive{}
	a.Extra, err = decodeNested(data, (*plainArchive)(a))
	return err
}

// MarshalJSON encodes t as JSON, including the unknown fields preserved in t.Extra.
func (t Turn) MarshalJSON() ([]byte, error) { return encode(plainTurn(t)) }

// UnmarshalJSON decodes data into t, and preserves unknown fields in t.Extra.
func (t *Turn) UnmarshalJSON(data []byte) (err error) {
	*t = Turn{}
	t.Extra, err = decodeNested(data, (*plainTurn)(t))
	return err
}

// MarshalJSON encodes w as JSON, including the unknown fields preserved in w.Extra.
func (w Waiting) MarshalJSON() ([]byte, error) { return encode(plainWaiting(w)) }

// UnmarshalJSON decodes data into w, and preserves unknown fields in w.Extra.
func (w *Waiting) UnmarshalJSON(data []byte) (err error) {
	*w = Waiting{}
	w.Extra, err = decodeNested(data, (*plainWaiting)(w))
	return err
}

// MarshalJSON encodes l as JSON, including the unknown fields preserved in l.Extra.
func (l Line) MarshalJSON() ([]byte, error) { return encode(plainLine(l)) }

// UnmarshalJSON decodes data into l, and preserves unknown fields in l.Extra.
func (l *Line) UnmarshalJSON(data []byte) (err error) {
	*l = Line{}
	l.Extra, err = decodeNested(data, (*plainLine)(l))
	return err
}

// MarshalJSON encodes r as JSON, including the unknown fields preserved in r.Extra.
func (r Rules) MarshalJSON() ([]byte, error) { return encode(plainRules(r)) }

// UnmarshalJSON decodes data into r, and preserves unknown fields in r.Extra.
func (r *Rules) UnmarshalJSON(data []byte) (err error) {
	*r = Rules{}
	r.Extra, err = decodeNested(data, (*plainRules)(r))
	return err
}

// MarshalJSON encodes l as JSON, including the unknown fields preserved in l.Extra.
func (l LastWord) MarshalJSON() ([]byte, error) { return encode(plainLastWord(l)) }

// UnmarshalJSON decodes data into l, and preserves unknown fields in l.Extra.
func (l *LastWord) UnmarshalJSON(data []byte) (err error) {
	*l = LastWord{}
	l.Extra, err = decodeNested(data, (*plainLastWord)(l))
	return err
}

// MarshalJSON encodes b as JSON, including the unknown fields preserved in b.Extra.
func (b Back) MarshalJSON() ([]byte, error) { return encode(plainBack(b)) }

// UnmarshalJSON decodes data into b, and preserves unknown fields in b.Extra.
func (b *Back) UnmarshalJSON(data []byte) (err error) {
	*b = Back{}
	b.Extra, err = decodeNested(data, (*plainBack)(b))
	return err
}
