package page

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"net/url"
	"slices"
	"strings"
)

//go:embed page.html page.css *.js
var files embed.FS

// Document returns the page and its Content-Security-Policy, which allows only the page's own script and style. The
// page may connect to its own server and to origins. The policy lists only the schemes of origins, so that it reveals
// no member's address to unauthenticated callers.
func Document(origins []string) (html []byte, policy string) {
	style := read("page.css")
	script := "'use strict'\n" + read("dom.js", "situation.js", "steps.js", "members.js", "cards.js", "canary.js",
		"dialog.js", "actions.js", "buttons.js", "upload.js", "login.js", "follow.js")
	fill := strings.NewReplacer("<style></style>", "<style>"+style+"</style>", "<script></script>", "<script>"+script+"</script>")
	ask := []string{"'self'"}
	for _, origin := range origins {
		if u, err := url.Parse(origin); err == nil && !slices.Contains(ask, u.Scheme+":") {
			ask = append(ask, u.Scheme+":")
		}
	}
	return []byte(fill.Replace(read("page.html"))), strings.Join([]string{
		"default-src 'none'", "script-src " + hash(script), "style-src " + hash(style), "connect-src " + strings.Join(ask, " "),
		"img-src data:", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'", "require-trusted-types-for 'script'",
	}, "; ")
}

// read concatenates embedded files. It converts CRLF from a checkout to LF, as browsers do before hashing.
func read(names ...string) string {
	var all strings.Builder
	for _, name := range names {
		text, err := files.ReadFile(name)
		if err != nil {
			panic(err) // they are embedded
		}
		all.WriteString(strings.ReplaceAll(string(text), "\r\n", "\n"))
	}
	return all.String()
}

// hash returns the Content-Security-Policy source that allows the inline script or style text.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
