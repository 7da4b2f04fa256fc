package reasons

// HTTP errors. [refusal]
// If an error has no reason, such as one from a proxy, the client reports its `api.Kind`, for example `Unavailable`.
const (
	// The request has no valid credentials.
	Unauthenticated = "Unauthenticated" // Send valid credentials. Check whether the token has expired.
	// The caller lacks the permission for this request.
	Forbidden = "Forbidden" // Obtain the permission named in the message.
	// A browser sent the request from another origin.
	CrossOrigin = "CrossOrigin" // Use a page on this server. Behind a proxy, [forward `Host`](settings.md#behind-a-proxy).
	// The API has no such path.
	NoSuchPath = "NoSuchPath" // See [the routes](http.md).
	// There is no profile of that name.
	NoSuchProfile = "NoSuchProfile" // Check the name.
	// The profile currently has no such parameter.
	NoSuchParam = "NoSuchParam" // Read the whole profile.
	// The path does not support this HTTP method.
	MethodNotAllowed = "MethodNotAllowed" // Use a method from the `Allow` header.
	// The route does not support the body's content type or encoding.
	MediaType = "MediaType" // Use the type named in the message.
	// The request is malformed, or its options conflict.
	BadRequest = "BadRequest" // Fix the reported error.
	// The audit note or local user name is too long, or is not one line of percent-encoded UTF-8.
	BadNote = "BadNote" // Use at most 200 bytes for the note, and 64 for the name.
	// The body is larger than the route allows.
	BodyTooLarge = "BodyTooLarge" // Send a smaller body. For an archive, raise `Config.MaxArchive`.
	// The requested byte range cannot be served.
	RangeNotSatisfiable = "RangeNotSatisfiable" // Request a range within the archive.
	// There are too many concurrent long-polling or read requests.
	TooManyWaiting = "TooManyWaiting" // Try again after the delay in the `Retry-After` header.
	// The request was cancelled or timed out before it was answered.
	RequestEnded = "RequestEnded" // Try again.
	// The server or the command failed with an error that has no specific reason code.
	Internal = "Internal" // Fix the reported error, and try again.
	// No server responded.
	Unreachable = "Unreachable" // Check that the server is running, and that `--endpoint` is correct.
	// The client rejects the server's TLS certificate.
	Certificate = "Certificate" // Trust its CA with `--ca-file`, renew it, or use a host name that it covers.
	// The endpoint uses `http` for an HTTPS server, or the reverse.
	WrongScheme = "WrongScheme" // Correct `--endpoint`.
	// The response did not come from the upgrade API.
	NotTheAPI = "NotTheAPI" // Correct `--endpoint` or the proxy configuration.
	// The run that you were watching is no longer the current run.
	RunReplaced = "RunReplaced" // Check `status`.
	// Every responding server has an older record than the client has already seen.
	RecordBehind = "RecordBehind" // Try again once the servers have caught up.
)
