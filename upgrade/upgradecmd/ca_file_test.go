package upgradecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A flag or an environment variable selects a private CA, even if the application configures the connection.
func TestCAFile(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Status{Status: "none", Product: "provd", Members: []api.StatusMember{{ID: "m1", Healthy: true, Version: "1.0.0"}}})
	}))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.StartTLS()
	defer srv.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	host := func(_ context.Context, to Target) (httpapi.ClientConfig, error) {
		if to.CAFile != "" && to.CAFile != file {
			t.Errorf("the host hears of %q", to.CAFile)
		}
		return httpapi.ClientConfig{Servers: to.Endpoints, HTTP: &http.Client{Transport: &http.Transport{}}}, nil
	}
	for name, c := range map[string]struct {
		config   Config
		env      string
		args     []string
		code     int
		wantText string
	}{
		"flag":        {Config{}, "", []string{"--ca-file", file}, CodeOK, "1.0.0"},
		"host":        {Config{Connect: host}, "", []string{"--ca-file", file}, CodeOK, "1.0.0"},
		"environment": {Config{}, file, nil, CodeOK, "1.0.0"},
		"none":        {Config{}, "", nil, CodeUnknown, "--ca-file"},
		"not there":   {Config{}, "", []string{"--ca-file", file + "x"}, CodeUsage, "no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("LEADERLAST_CA_FILE", c.env)
			cmd, out := New(c.config), &bytes.Buffer{}
			cmd.SetOut(out)
			cmd.SetErr(out)
			cmd.SetArgs(append([]string{"status", "--endpoint", srv.URL}, c.args...))
			if code := Execute(t.Context(), cmd); code != c.code || !strings.Contains(out.String(), c.wantText) {
				t.Errorf("exit code %d, want %d, and %q in\n%s", code, c.code, c.wantText, out)
			}
		})
	}
}

// A command in a server's message is expanded in full, and not wrapped.
func TestCommandsInServerMessages(t *testing.T) {
	v := term.View{Width: 40, Hint: func(words ...string) string { return "provd upgrade " + shellquote.Join(words...) }}
	got := strings.Join(screen.Row(v, "do", screen.CommandsIn(v, "bring it back; or, if m3 is gone for good, retry --forget m3 --forget 'm 4'")), "\n")
	if !strings.Contains(got, "provd upgrade retry --forget m3 --forget 'm 4'") {
		t.Errorf("%s", got)
	}
}
