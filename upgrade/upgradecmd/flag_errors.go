package upgradecmd

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// FlagError converts a flag parsing error to an [ExitError] with [CodeUsage] and a message that shows the expected
// format. Pass it to SetFlagErrorFunc of your root command, so that your own commands report invalid flags as the
// upgrade commands do.
func FlagError(_ *cobra.Command, err error) error {
	return &ExitError{Code: CodeUsage, Err: errors.New(flagFault(err))}
}

// flagFault describes a flag parsing error without Go's terminology, and without a secret that the error repeats.
func flagFault(err error) string {
	if secret.IsKey(err.Error()) {
		return misplacedKey("an argument").Error()
	}
	var bad *pflag.InvalidValueError
	if !errors.As(err, &bad) {
		withoutValue, _, _ := strings.Cut(err.Error(), "=") // as in -token=VALUE
		return withoutValue
	}

	flag := "--" + bad.GetFlag().Name
	value := bad.GetValue()
	if secret.IsKey(value) {
		return misplacedKey(flag).Error()
	}

	switch bad.GetFlag().Value.Type() {
	case "duration":
		return flag + " " + durationFault(value)
	case "int":
		return flag + " " + term.Quote(value) + " is not a whole number such as 7"
	case "uint64":
		return flag + " " + term.Quote(value) + " is not a whole number such as 7 (0 or more)"
	}
	return secret.HideUsers(err.Error())
}

// durationFault explains why text is not a valid duration, and shows the expected format.
func durationFault(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return fmt.Sprintf("%s has no unit: write %[1]ss or %[1]sm", text)
	}
	return term.Quote(text) + " is not a duration such as 90s, 10m or 2h"
}

// endpointList returns the URLs in texts, splitting values that contain several. A URL never has a comma in its host.
func endpointList(texts []string) []string {
	isSeparator := func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }

	var list []string
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if u, err := url.Parse(text); err == nil && u.Host != "" && !strings.ContainsAny(u.Host, ", ") {
			list = append(list, text)
			continue
		}
		list = append(list, strings.FieldsFunc(text, isSeparator)...)
	}
	return list
}
