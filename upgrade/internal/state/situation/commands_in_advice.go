package situation

import (
	"strings"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

// embeddedCommand is the form in which a remedy names a command.
var embeddedCommand = lazy.Regexp(`\b(?:retry|rollback|start)(?: --(?:forget|skip-check) (?:'[^']*'|[^\s,;.']+)|` +
	` --allow-outage| --now)+|: (?:latest(?: --version \S+)?|available|start|commit|rollback|status)$`)

// ExpandCommands finds the abbreviated commands, such as "retry --forget m1", in a server's advice, and replaces each
// with the result of format, so that the operator sees a complete command line.
func ExpandCommands(remedy string, format func(words ...string) string) string {
	return embeddedCommand().ReplaceAllStringFunc(remedy, func(found string) string {
		command, afterColon := strings.CutPrefix(found, ": ")
		words, err := shellquote.Split(command)
		if err != nil {
			return found
		}

		if afterColon {
			return ":  " + format(words...)
		}
		return format(words...)
	})
}
