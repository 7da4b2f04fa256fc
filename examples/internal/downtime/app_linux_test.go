package downtime

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const (
	previous = apptest.Previous
	release  = apptest.Release

	upgradeCommand = "--yes RELEASE"

	// patience is the time limit of a request. It is less than a drain that waits in vain.
	patience = 9 * time.Second
)

var builds = apptest.NewBuilds()

func TestMain(m *testing.M) { servertest.Main(m, 8, builds) }

// An app is one installation of the previous version.
type app struct{ apptest.App }

// start starts the previous version, in a parallel test.
func start(t *testing.T, env ...string) app {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := install(t, env...)
	s.Launch()
	return s
}

// install does not start the server. Later entries of env override earlier ones.
func install(t testing.TB, env ...string) app {
	s := app{apptest.Install(t, builds, append([]string{"READY_HOOK=1", "PID_LINKS=1"}, env...)...)}
	s.RequestTimeout = patience
	return s
}

// useTLS makes a server that has not been launched serve HTTPS.
func (s app) useTLS(t *testing.T) {
	authority := certtest.NewAuthority(t, time.Hour)
	files := certtest.FilesIn(s.Dir)
	authority.Issue(files)
	s.Env = append(s.Env, "CERT="+files.Cert, "KEY="+files.Key)

	s.TLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	s.TLS.RootCAs.AppendCertsFromPEM(authority.PEM())
}

// run runs an upgrade command that must succeed.
func (s app) run(command string, want ...string) string {
	s.Helper()
	return s.Run(command, 0, want...)
}

// awaitStatus waits until the status has text.
func (s app) awaitStatus(text string) {
	s.Helper()
	s.AwaitOutput("status", text)
}
