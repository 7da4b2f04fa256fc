package upgradecmd

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// FlagError is for cobra's SetFlagErrorFunc, on the root of your program. Then your own
// commands, too, end with CodeUsage after a wrong flag, and show its right form.
func FlagError(_ *cobra.Command, err error) error {
	return &ExitError{Code: CodeUsage, Err: errors.New(flagFault(err))}
}

// flagFault says what is wrong with a flag, without the words of Go.
func flagFault(err error) string {
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		return err.Error()
	}
	flag, value := "--"+bad.GetFlag().Name+" ", bad.GetValue()
	switch bad.GetFlag().Value.Type() {
	case "duration":
		return flag + durationFault(value)
	case "int":
		return flag + term.Quote(value) + " is not a whole number such as 7"
	case "uint64":
		return flag + term.Quote(value) + " is not a whole number such as 7 (0 or more)"
	}
	return err.Error()
}

// durationFault says how a duration is written that time.ParseDuration does not read.
func durationFault(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return fmt.Sprintf("%s has no unit: write %[1]ss or %[1]sm", text)
	}
	return term.Quote(text) + " is not a duration such as 90s, 10m or 2h"
}

// endpointList takes lists apart that stand in one word: a URL has no comma in its host.
func endpointList(texts []string) []string {
	var list []string
	for _, text := range texts {
		text = plaintext.Value(text)
		if u, err := url.Parse(text); err == nil && u.Host != "" && !strings.ContainsAny(u.Host, ", ") {
			list = append(list, text)
			continue
		}
		for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' || r <= ' ' }) {
			if word = plaintext.Value(word); word != "" {
				list = append(list, word)
			}
		}
	}
	return list
}
