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

// Document returns the page and its Content-Security-Policy, which lets it run its own script and style, and nothing else.
// It may ask its own server and, if there are origins of other members, those: by scheme alone, because whoever has not
// logged in is not told where they are.
func Document(origins []string) (html []byte, policy string) {
	style := read("page.css")
	script := "'use strict'\n" + read("dom.js", "situation.js", "members.js", "cards.js", "canary.js", "dialog.js",
		"actions.js", "login.js", "follow.js")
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

// read joins files. Browsers hash them with LF as line end, whatever a checkout has made of it.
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

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
