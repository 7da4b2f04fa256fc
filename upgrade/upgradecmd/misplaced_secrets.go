package upgradecmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// keyAdvice says where secret keys belong.
const keyAdvice = "To sign with a key, give its file with --key FILE, or its variable with --key-env NAME.\n" +
	"Everything else takes public keys, or the names of files."

// variableName matches the usual names of environment variables.
var variableName = lazy.Regexp(`^[A-Z_][A-Z0-9_]*$`)

// checkMisplacedSecrets returns a usage error if a secret was given as an argument, a flag or a setting. It runs before
// anything reads these, so that no other message, file or request can repeat the secret.
func (t *tree) checkMisplacedSecrets(cmd *cobra.Command, args []string) error {
	if err := t.checkCommandLineSecrets(cmd, args); err != nil {
		return err
	}

	for _, name := range []string{"ENDPOINTS", "CA_FILE", "DIR", "OUTPUT", "PROGRESS", "TIMEOUT"} {
		if secret.IsKey(t.env(name)) {
			return misplacedKey(t.variable(name))
		}
	}
	return nil
}

// checkCommandLineSecrets returns a usage error if an argument or a flag holds a secret. The shell splits an unquoted
// key into words, of which the first may become a flag's value. So the arguments are also checked joined, both alone
// and after each flag's value.
func (t *tree) checkCommandLineSecrets(cmd *cobra.Command, args []string) error {
	joinedArgs := strings.Join(args, " ")
	if secret.IsKey(joinedArgs) || slices.ContainsFunc(args, secret.IsKey) {
		return misplacedKey("an argument")
	}

	var firstErr error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		for _, value := range givenValues(f) {
			firstErr = cmp.Or(firstErr, t.checkFlagValue(f.Name, value, joinedArgs))
		}
	})
	return firstErr
}

// checkFlagValue returns a usage error if value is or may be a secret. rest is the command's arguments.
func (t *tree) checkFlagValue(flag, value, rest string) error {
	if secret.IsKey(value + rest) {
		return misplacedKey("--" + flag)
	}

	switch flag {
	case "key", "password-file", "token-file":
		if err := secret.CheckFile(value); err != nil {
			return usagef("--%s: %v", flag, err)
		}
	case "key-env", "password-env":
		mayBeSecret := value != "" && t.Getenv(value) == "" && !variableName().MatchString(value)
		if mayBeSecret {
			return usagef("--%s must name an environment variable; that variable is not set or empty", flag)
		}
	}
	return nil
}

// misplacedKey returns the usage error for a secret key that was found in place, such as a flag.
func misplacedKey(place string) error {
	return usagef("%s contains a secret key, which is not shown\n%s", place, keyAdvice)
}

// givenValues returns all values that f was given, including those that a repetition has replaced.
func givenValues(f *pflag.Flag) []string {
	switch value := f.Value.(type) {
	case pflag.SliceValue:
		return value.GetSlice()
	case *trackedValue:
		return value.given
	}
	return nil // a flag of the application
}
