package traffic

import (
	"net/http"
	"strings"
)

// The name of an HTTP route is a method, a space and a path. Besides the wildcards of http.ServeMux, that path may have
// these segments. Baselines store the names, so their meaning must not change.
const (
	// Variable matches any one segment.
	Variable = "*"

	idSegment   = ":id" // matches a segment for which isID is true
	restSegment = "..." // matches all further segments
)

// Limits of the name of a route.
const (
	maxName     = 140
	maxSegments = 8
	maxSegment  = 40
	maxWord     = 20 // letters and digits in a row
	maxDigits   = 2  // in a segment, as in v2beta1
)

// IsHTTP reports whether name has the form of an HTTP route. Other routes are named by the application.
func IsHTTP(name string) bool {
	method, path, _ := strings.Cut(name, " ")
	return method == KnownMethod(method) && strings.HasPrefix(path, "/")
}

// HasVariable reports whether a route matches more than one path.
func HasVariable(name string) bool {
	for segment := range strings.SplitSeq(name, "/") {
		if segment == idSegment || matchesAny(segment) || matchesRest(segment) {
			return true
		}
	}
	return false
}

// matchesAny reports whether a segment of a route name is a wildcard for one path segment.
func matchesAny(segment string) bool { return segment == Variable || strings.HasPrefix(segment, "{") }

// matchesRest reports whether a segment of a route name is a wildcard for the rest of the path.
func matchesRest(segment string) bool {
	return segment == restSegment || strings.HasSuffix(segment, "...}")
}

// KnownMethod returns "OTHER" for a method that is not standard, so that no client can put text into a stored name.
func KnownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
		http.MethodConnect, http.MethodOptions, http.MethodTrace:
		return method
	}
	return "OTHER"
}

// cutSegment splits a path into its first segment and the rest. The rest is empty or begins with a slash. A final
// slash is ignored.
func cutSegment(path string) (segment, rest string) {
	segment = strings.TrimPrefix(path, "/")
	if i := strings.IndexByte(segment, '/'); i >= 0 {
		rest = segment[i:]
		segment = segment[:i]
	}
	if rest == "/" {
		rest = ""
	}
	return segment, rest
}

// endpointOf returns the path part of a router's pattern, such as "GET /users/{id}", if the pattern matches path and
// identifies one endpoint. It returns "" otherwise: for a catch-all pattern, and for one that may lead to another
// router, as a trailing slash or an asterisk does.
func endpointOf(pattern, path string) string {
	start := strings.IndexByte(pattern, '/')
	if start < 0 || strings.HasSuffix(pattern, "/") {
		return ""
	}
	if longestRouteName(pattern[start:]) > maxName {
		return ""
	}

	endpoint := strings.TrimSuffix(pattern[start:], "{$}")
	hasMethod := strings.Contains(pattern[:start], " ")
	if !matchesAsEndpoint(endpoint, path, hasMethod) {
		return ""
	}
	return endpoint
}

// longestRouteName returns the greatest length that the name of a route for patternPath can have: with the longest
// method, and after each ":id" has grown by one byte to "{id}".
func longestRouteName(patternPath string) int {
	return len("OPTIONS ") + len(patternPath) + strings.Count(patternPath, "/:")
}

// matchesAsEndpoint reports whether patternPath matches path, segment by segment. A wildcard for the rest of the path
// counts only after the first segment, where it is no catch-all, and only if the router's pattern has an HTTP method,
// without which it may lead to another router.
func matchesAsEndpoint(patternPath, path string, hasMethod bool) bool {
	for patternLeft := patternPath; patternLeft != "" || path != ""; {
		isFirst := patternLeft == patternPath
		var patternSegment, pathSegment string
		patternSegment, patternLeft = cutSegment(patternLeft)
		pathSegment, path = cutSegment(path)

		if matchesRest(patternSegment) {
			return !isFirst && hasMethod
		}
		if strings.HasPrefix(patternSegment, "*") || !segmentMatches(patternSegment, pathSegment) {
			return false
		}
	}
	return true
}

// segmentMatches reports whether the segment want of a router's pattern matches the segment got of a path.
func segmentMatches(want, got string) bool {
	if want == got {
		return true
	}
	isVariable := matchesAny(want) || strings.HasPrefix(want, ":")
	return isVariable && got != ""
}

// appendEndpoint appends the path of a router's pattern to name. The variable ":id" of gin and echo becomes "{id}".
func appendEndpoint(name []byte, endpoint string) []byte {
	for segment := range strings.SplitSeq(endpoint[1:], "/") {
		if variable, found := strings.CutPrefix(segment, ":"); found {
			name = append(append(append(name, "/{"...), variable...), '}')
		} else {
			name = append(append(name, '/'), segment...)
		}
	}
	return name
}

// appendShape appends a generalized form of path to name, in printable ASCII: IDs become ":id", and an overlong tail
// becomes "...". Similar requests are thus counted under one route name. routeTree holds the existing routes with the
// request's HTTP method, and may be nil. rpc means that path is that of an RPC.
func appendShape(name []byte, routeTree *node, path string, rpc bool) []byte {
	if path == "" || path == "/" {
		return append(name, '/')
	}

	for i := 0; path != ""; i++ {
		var segment string
		segment, path = cutSegment(path)
		staysAsIs := rpc && namesServiceOrMethod(segment, path)
		if !staysAsIs {
			segment = routeTree.generalize(segment, path)
		}

		if i == maxSegments || !fitsWithEnding(name, segment) {
			return append(name, "/"+restSegment...)
		}
		name = append(append(name, '/'), segment...)
		routeTree = routeTree.child(segment) // nil once no existing route continues this way
	}
	return name
}

// namesServiceOrMethod reports whether segment is the service or the method of an RPC. Those are the last two segments
// of its path. pathAfter is the part of the path that follows segment.
func namesServiceOrMethod(segment, pathAfter string) bool {
	return strings.Count(pathAfter, "/") < 2 && isIdentifier(segment)
}

// generalize returns what stands for segment in the name of a route below n, which may be nil: a variable, an ID, or
// segment itself. pathAfter is the part of the path that follows segment.
func (n *node) generalize(segment, pathAfter string) string {
	if n.child(segment) == nil && n.child(Variable) != nil {
		return Variable // an existing route has a variable here, and none has this exact segment
	}
	isLast := pathAfter == ""
	if isID(segment, isLast) && !isLongName(segment) {
		return idSegment
	}
	return segment
}

// fitsWithEnding reports whether a route's name can grow by segment, and still has space to mark a tail as cut off.
func fitsWithEnding(name []byte, segment string) bool {
	return len(name)+len(segment) <= maxName-len("/:id/...")
}

// isID reports whether a segment is a value, such as a number, a token or an email address. So is a last segment that
// may be a file with a hash in its name, because every release renames those.
func isID(segment string, last bool) bool {
	if !isWord(segment) {
		return true
	}
	return last && mayBeHashedFile(segment)
}

// mayBeHashedFile reports whether segment has a lower-case file extension, and a digit or capital before that.
func mayBeHashedFile(segment string) bool {
	dot := strings.LastIndexByte(segment, '.')
	if dot <= 0 || dot == len(segment)-1 {
		return false
	}
	return isLower(rune(segment[dot+1])) && strings.ContainsAny(segment[:dot], "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ")
}

// isWord reports whether a path segment looks like a fixed name rather than an ID: it is short, and has letters and few
// digits.
func isWord(segment string) bool {
	var letters, digits int
	runLength := 0 // letters and digits since the last separator
	for i := range len(segment) {
		c := rune(segment[i])
		switch {
		case isLetter(c):
			letters++
			runLength++
		case isDigit(c):
			digits++
			runLength++
		case c == '-', c == '_', c == '.', c == ':':
			runLength = 0
		default:
			return false
		}
		if i >= maxSegment || runLength > maxWord || digits > maxDigits {
			return false
		}
	}
	return letters > 0
}

// isLongName reports whether a segment that is too long for isWord consists of words, as CreateCheckoutSession does. A
// random token has more capitals or digits, or nothing between its words.
func isLongName(segment string) bool {
	if isWord(segment) || !isIdentifier(segment) || count(segment, isDigit) > maxDigits {
		return false
	}

	// The words must have 4 to 12 bytes on average.
	words := count(segment, func(c rune) bool { return isUpper(c) || c == '_' || c == '.' })
	return len(segment)/12 < words && words <= len(segment)/4
}

// isIdentifier reports whether s begins with a letter, and has only letters, digits, underscores and dots.
func isIdentifier(s string) bool {
	return s != "" && isLetter(rune(s[0])) &&
		!strings.ContainsFunc(s, func(c rune) bool { return !isLetter(c) && !isDigit(c) && c != '_' && c != '.' })
}

func isUpper(c rune) bool  { return 'A' <= c && c <= 'Z' }
func isLower(c rune) bool  { return 'a' <= c && c <= 'z' }
func isLetter(c rune) bool { return isUpper(c) || isLower(c) }
func isDigit(c rune) bool  { return '0' <= c && c <= '9' }

// count returns how many bytes of s match.
func count[T string | []byte](s T, matches func(rune) bool) (n int) {
	for i := range len(s) {
		if matches(rune(s[i])) {
			n++
		}
	}
	return n
}

// cleanName makes a name short and valid UTF-8, so that it still matches after it was stored as JSON.
func cleanName(name string) string { return strings.ToValidUTF8(name[:min(len(name), maxName)], "?") }
