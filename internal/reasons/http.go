package reasons

// Why the HTTP handler refuses a request, or its client has no usable answer.
const (
	// The server does not know who asks.
	Unauthenticated = "Unauthenticated"
	// The caller lacks the right for this request.
	Forbidden = "Forbidden"
	// A page of another site sent the request.
	CrossOrigin = "CrossOrigin"
	// The API has no such path.
	NoSuchPath = "NoSuchPath"
	// There is no profile of that name.
	NoSuchProfile = "NoSuchProfile"
	// The profile has no such parameter at present.
	NoSuchParam = "NoSuchParam"
	// The path does not take this method.
	MethodNotAllowed = "MethodNotAllowed"
	// The body has a type or an encoding that the route does not take.
	MediaType = "MediaType"
	// The request is malformed, or its options do not go together.
	BadRequest = "BadRequest"
	// The caller's reason or local user name is too long, or not one line of percent-encoded UTF-8.
	BadNote = "BadNote"
	// The body is larger than the route allows.
	BodyTooLarge = "BodyTooLarge"
	// The requested range of bytes cannot be served.
	RangeNotSatisfiable = "RangeNotSatisfiable"
	// Too many requests are waiting or reading at once.
	TooManyWaiting = "TooManyWaiting"
	// The request was cancelled or timed out before it was answered.
	RequestEnded = "RequestEnded"
	// The server's Upgrader keeps no history.
	NoHistory = "NoHistory"
	// The server or the command failed with an error that has no reason of its own.
	Internal = "Internal"
	// No server answered.
	Unreachable = "Unreachable"
	// The client does not accept the certificate of the server.
	Certificate = "Certificate"
	// The endpoint says http for a server that speaks https, or the reverse.
	WrongScheme = "WrongScheme"
	// Something other than the upgrade API answered.
	NotTheAPI = "NotTheAPI"
	// The run that was watched is no longer the one in the record.
	RunReplaced = "RunReplaced"
	// Every server that answers has an older record than was seen before.
	RecordBehind = "RecordBehind"
)
