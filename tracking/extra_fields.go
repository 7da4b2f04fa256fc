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

// decodeNested is decode for an object inside another, where null stands for none.
func decodeNested(data []byte, v any) (Extra, error) {
	if string(data) == "null" {
		return "", nil
	}
	return decode(data, v)
}

// MarshalJSON implements json.Marshaler; it adds a.Extra.
func (a Archive) MarshalJSON() ([]byte, error) { return encode(plainArchive(a)) }

// UnmarshalJSON implements json.Unmarshaler; it fills a.Extra.
func (a *Archive) UnmarshalJSON(data []byte) (err error) {
	*a = Archive{}
	a.Extra, err = decodeNested(data, (*plainArchive)(a))
	return err
}

// MarshalJSON implements json.Marshaler; it adds t.Extra.
func (t Turn) MarshalJSON() ([]byte, error) { return encode(plainTurn(t)) }

// UnmarshalJSON implements json.Unmarshaler; it fills t.Extra.
func (t *Turn) UnmarshalJSON(data []byte) (err error) {
	*t = Turn{}
	t.Extra, err = decodeNested(data, (*plainTurn)(t))
	return err
}

// MarshalJSON implements json.Marshaler; it adds w.Extra.
func (w Waiting) MarshalJSON() ([]byte, error) { return encode(plainWaiting(w)) }

// UnmarshalJSON implements json.Unmarshaler; it fills w.Extra.
func (w *Waiting) UnmarshalJSON(data []byte) (err error) {
	*w = Waiting{}
	w.Extra, err = decodeNested(data, (*plainWaiting)(w))
	return err
}

// MarshalJSON implements json.Marshaler; it adds l.Extra.
func (l Line) MarshalJSON() ([]byte, error) { return encode(plainLine(l)) }

// UnmarshalJSON implements json.Unmarshaler; it fills l.Extra.
func (l *Line) UnmarshalJSON(data []byte) (err error) {
	*l = Line{}
	l.Extra, err = decodeNested(data, (*plainLine)(l))
	return err
}

// MarshalJSON implements json.Marshaler; it adds r.Extra.
func (r Rules) MarshalJSON() ([]byte, error) { return encode(plainRules(r)) }

// UnmarshalJSON implements json.Unmarshaler; it fills r.Extra.
func (r *Rules) UnmarshalJSON(data []byte) (err error) {
	*r = Rules{}
	r.Extra, err = decodeNested(data, (*plainRules)(r))
	return err
}

// MarshalJSON implements json.Marshaler; it adds l.Extra.
func (l LastWord) MarshalJSON() ([]byte, error) { return encode(plainLastWord(l)) }

// UnmarshalJSON implements json.Unmarshaler; it fills l.Extra.
func (l *LastWord) UnmarshalJSON(data []byte) (err error) {
	*l = LastWord{}
	l.Extra, err = decodeNested(data, (*plainLastWord)(l))
	return err
}

// MarshalJSON implements json.Marshaler; it adds b.Extra.
func (b Back) MarshalJSON() ([]byte, error) { return encode(plainBack(b)) }

// UnmarshalJSON implements json.Unmarshaler; it fills b.Extra.
func (b *Back) UnmarshalJSON(data []byte) (err error) {
	*b = Back{}
	b.Extra, err = decodeNested(data, (*plainBack)(b))
	return err
}
