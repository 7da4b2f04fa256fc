package precheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// Dropped privileges block an upgrade if nothing would restart the server, and otherwise cause a warning. With a
// Startable hook, its answer decides instead.
func TestDroppedPrivileges(t *testing.T) {
	exec := func(unsupervised bool) restart.Method {
		return restart.Method{InPlace: true, Alone: func() bool { return unsupervised }}
	}
	returning := func(err error) func(context.Context) error { return func(context.Context) error { return err } }
	user := func(r *startup.Privileges) { r.UID++ }
	for name, c := range map[string]struct {
		was      func(*startup.Privileges)
		method   restart.Method
		hook     func(context.Context) error
		result   api.Result
		severity api.Severity
		want     string
	}{
		"nothing dropped": {func(*startup.Privileges) {}, exec(true), nil, api.NotRun, api.Blocker, "no Startable hook"},
		"alone":           {user, exec(true), nil, api.Fail, api.Blocker, "Nothing would restart the server"},
		"supervised":      {user, exec(false), nil, api.Fail, api.Warning, "The supervisor"},
		"hand-over":       {user, restart.Method{Overlaps: true}, nil, api.Fail, api.Warning, "keeps serving"},
		"exit":            {user, restart.Method{}, nil, api.NotRun, api.Blocker, ""},
		"settled":         {user, exec(true), returning(nil), api.Pass, api.Blocker, ""},
		"refused":         {user, exec(true), returning(errors.New("tls.key: denied")), api.Fail, api.Blocker, "tls.key: denied"},
		"a panic":         {user, exec(true), func(context.Context) error { panic("line 3") }, api.Fail, api.Blocker, "panicked: line 3"},
		"a hang": {user, exec(true), func(context.Context) error { time.Sleep(time.Minute); return nil },
			api.Fail, api.Blocker, "what its Startable hook waits for"},
		"a group": {func(r *startup.Privileges) { r.Groups = append(r.Groups, 54321) }, exec(true), nil,
			api.Fail, api.Blocker, "groups [54321]"},
		"capabilities": {func(r *startup.Privileges) { r.Ambient = "400" }, exec(true), nil, api.Fail, api.Blocker, "capabilities"},
	} {
		p := Machine{Program: binfile.Program{Path: "/app"}, Method: c.method, Startable: c.hook, Privileges: startup.CurrentPrivileges()}
		c.was(p.Privileges)
		var k api.Check
		synctest.Test(t, func(t *testing.T) {
			k = p.RunOne(t.Context(), api.CheckNextStart)
			time.Sleep(time.Minute) // until the hook has returned
		})
		if k.Result != c.result || k.Severity != c.severity || !strings.Contains(k.Seen+k.Fix.Text, c.want) {
			t.Errorf("%s: %+v", name, k)
		}
	}
}

// An invalid certificate of this server blocks an upgrade and a restart, but no rollback.
func TestInvalidCertificateAllowsRollback(t *testing.T) {
	for cause, allowed := range map[error]bool{
		x509.UnknownAuthorityError{}:                                         true,
		x509.CertificateInvalidError{Reason: x509.Expired}:                   true,
		x509.HostnameError{Certificate: new(x509.Certificate), Host: "m1"}:   true,
		&tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}: false, // of a server that the start needs
		errors.New("private key does not match public key"):                  false,
	} {
		for _, rollback := range []bool{false, true} {
			p := Machine{Program: binfile.Program{Path: "/app"}, Rollback: rollback,
				Startable: func(context.Context) error { return fmt.Errorf("member.pem: %w", cause) }}
			k := p.RunOne(t.Context(), api.CheckNextStart)
			if k.Result != api.Fail || (Refuse([]api.Check{k}) == nil) != (rollback && allowed) {
				t.Errorf("%v, rollback %t: %+v", cause, rollback, k)
			}
		}
	}
}
