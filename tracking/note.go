package tracking

// A Note is a caller's comment on a request, such as starting or cancelling an upgrade. It is unverified, so it
// accompanies the authenticated identity and never replaces it.
type Note struct {
	// Reason is the caller's free-text explanation of the request.
	Reason string `json:"reason,omitempty"`

	// LocalUser is the caller's user name on its own machine.
	LocalUser string `json:"local_user,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra Extra `json:"-"`
}
