package upgradecmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// withoutServer keeps a command from contacting any server.
func withoutServer(c *Config) {
	c.Connect = func(context.Context, Target) (httpapi.ClientConfig, error) {
		return httpapi.ClientConfig{}, errors.New("this test has no server")
	}
}

// wantHidden runs a command with text and with JSON output. It checks that the output has no piece of secret, however it
// was wrapped.
func wantHidden(t *testing.T, secret string, env map[string]string, args ...string) {
	t.Helper()
	const pieceSize = 16
	secret = strings.Join(strings.Fields(secret), "")

	for _, format := range []string{"text", "json"} {
		r := run(t, setup{env: env, config: withoutServer, args: slices.Concat([]string{"upgrade", "-o", format}, args)})
		output := strings.Join(strings.Fields(r.out.String()+r.err.String()), "")
		shown := slices.ContainsFunc(slices.Collect(slices.Chunk([]byte(secret), pieceSize)), func(piece []byte) bool {
			return len(piece) == pieceSize && strings.Contains(output, string(piece))
		})
		if shown {
			t.Fatalf("the secret is shown:\n%s", r.text())
		}
	}
}

// eachCommand calls visit for cmd and all its subcommands, with the words that select them.
func eachCommand(cmd *cobra.Command, words []string, visit func(cmd *cobra.Command, words []string)) {
	visit(cmd, slices.Clip(words))
	for _, sub := range cmd.Commands() {
		eachCommand(sub, append(slices.Clip(words), sub.Name()), visit)
	}
}

// newKeyText makes release.key in a new working directory, and returns its text.
func newKeyText(t *testing.T) string {
	t.Helper()
	buildDir(t)
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	return contentOf(t, "release.key")
}

func TestNoFlagOrArgumentShowsAKey(t *testing.T) {
	tiertest.Slow(t)
	key := newKeyText(t)
	eachCommand(New(Config{}), nil, func(cmd *cobra.Command, words []string) {
		wantHidden(t, key, nil, append(words, key)...)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			wantHidden(t, key, nil, append(words, "--"+f.Name+"="+key)...)
		})
	})
	for _, name := range []string{"ENDPOINTS", "CA_FILE", "PROGRESS", "TIMEOUT"} {
		wantHidden(t, key, map[string]string{"LEADERLAST_" + name: key}, "status")
	}

	// Packages httpserver and daemon read this variable, and would name the socket in it.
	r := run(t, setup{env: map[string]string{"LEADERLAST_DIR": key}, args: []string{"upgrade", "keygen", "--no-password"}})
	if !strings.Contains(r.text(), "_DIR contains a secret key") {
		t.Errorf("the variable was not refused:\n%s", r.text())
	}
}

func TestNoFormOfAKeyIsShown(t *testing.T) {
	pem := "-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIHRoaXMgaXMgbm90IGEgcmVhbCBrZXkgYXQgYWxs\n-----END PRIVATE KEY-----\n"
	for _, file := range []string{newKeyText(t), pem} {
		for _, text := range texttest.Flattened(file) {
			unquoted := strings.Fields(text)
			secret := strings.TrimPrefix(text, "-----BEGIN") // which pflag may quote
			wantHidden(t, secret, nil, text)
			wantHidden(t, secret, nil, append([]string{"inspect", "--pub"}, unquoted...)...)
			wantHidden(t, secret, nil, append(packArgs("a.zip", "bin", "--key"), unquoted...)...)
			wantHidden(t, secret, nil, "sign", "--key", text, "--key", "release.key", "a.zip")
		}
	}
}

func TestNoPasswordOrTokenIsShown(t *testing.T) {
	newKeyText(t)
	const word = "q83vEjRWeJq83vE7"
	for _, line := range []string{
		"status --token-file " + word,
		"stauts --token-file " + word,
		"--token-file Bearer " + word,
		"status --token-file " + word + " --token-file missing.token",
		"status -token=" + word,
		"keygen --out new --password-file " + word,
		"sign --key release.key --password-file " + word + " a.zip",
		"pack --key release.key --password-file correct " + word,
		"pack --key release.key --password-env correct " + word,
		"feed mirror --to copy --pub release.pub ann:" + word + "@host",
		"stauts --endpoint https://ann:" + word + "@host",
		"stauts --endpoint https://host?token=" + word,
		"status --endpoint ann:" + word + "@host",
		"status --endpoint https://ann:/" + word + "@host",
		"inspect ftp://ann:" + word + "@host/a.zip",
		"status --endpoint https://ann:" + word + "@host",
	} {
		wantHidden(t, word, nil, strings.Fields(line)...)
	}
}

func TestOrdinaryPathsAreShown(t *testing.T) {
	newKeyText(t)
	wantOutput(t, command(t, CodeError, "status", "--token-file", "./feed-token"), "./feed-token")
	wantOutput(t, command(t, CodeError, "keygen", "--out", "new", "--password-file", "password.txt"), "password.txt")
}

// Any form of a key that can sign is also kept out of archives.
func TestFlattenedKeySignsAndIsNotPacked(t *testing.T) {
	for form, text := range texttest.Flattened(newKeyText(t)) {
		args := append([]string{"upgrade"}, packArgs("a.zip", "--stored", "--key-env", "KEY", "bin")...)
		if r := run(t, setup{env: map[string]string{"KEY": text}, args: args}); r.code != CodeOK {
			t.Errorf("%s:\n%s", form, r.text())
		}
		save(t, "saved", text)
		wantOutput(t, command(t, CodeUsage, packArgs("a.zip", "bin", "notes=saved")...), "is a secret key that signs releases")
	}
}
