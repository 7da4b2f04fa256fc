package certfile_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
)

const (
	year = 365 * 24 * time.Hour

	// renewalTime is how long a renewal may take to come into use.
	renewalTime = 3 * time.Second
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type warningCounter struct{ atomic.Int32 }

func (c *warningCounter) Warn(string, ...any) { c.Add(1) }

// watch loads files, and follows them as a server for clients does.
func watch(t *testing.T, files certfile.Files) (*certfile.Source, *warningCounter) {
	t.Helper()
	set, err := files.Load()
	must(t, err)
	source := certfile.SourceOf(set.Config())
	warnings := new(warningCounter)
	source.Watch(t.Context(), certfile.ForClients, warnings)
	return source, warnings
}

func wantInUse(t *testing.T, source *certfile.Source, want *x509.Certificate) {
	t.Helper()
	if got := source.Pair().Leaf; !got.Equal(want) {
		t.Errorf("the certificate %v is in use, want %v", got.SerialNumber, want.SerialNumber)
	}
}

// relink replaces link atomically with a symbolic link to target.
func relink(t *testing.T, link, target string) {
	t.Helper()
	if err := os.Symlink(target, link+".new"); err != nil {
		t.Skipf("no symbolic links: %v", err)
	}
	must(t, os.Rename(link+".new", link))
}

func TestWaysToRenew(t *testing.T) {
	// Each function installs a new certificate in files, which are in dir.
	type install func(t *testing.T, ca *certtest.Authority, dir string, files certfile.Files) *x509.Certificate
	for name, install := range map[string]install{
		"in place, with the same size and time": func(t *testing.T, ca *certtest.Authority, _ string, files certfile.Files) *x509.Certificate {
			cert := ca.Issue(files)
			must(t, os.Chtimes(files.Cert, time.Unix(1, 0), time.Unix(1, 0)))
			must(t, os.Chtimes(files.Key, time.Unix(1, 0), time.Unix(1, 0)))
			return cert
		},
		"a link for each file, as certbot has": func(t *testing.T, ca *certtest.Authority, _ string, files certfile.Files) *x509.Certificate {
			archive := certtest.FilesIn(t.TempDir())
			cert := ca.Issue(archive)
			relink(t, files.Cert, archive.Cert)
			relink(t, files.Key, archive.Key)
			return cert
		},
		"a link to a directory, as Kubernetes has": func(t *testing.T, ca *certtest.Authority, dir string, files certfile.Files) *x509.Certificate {
			version := t.TempDir()
			cert := ca.Issue(certtest.FilesIn(version))
			relink(t, filepath.Join(dir, "..data"), version)
			relink(t, files.Cert, "..data/cert.pem")
			relink(t, files.Key, "..data/key.pem")
			return cert
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca := certtest.NewAuthority(t, year)
				dir := t.TempDir()
				files := certtest.FilesIn(dir)
				files.CA = ""
				install(t, ca, dir, files)
				source, warnings := watch(t, files)

				for range 2 {
					time.Sleep(10*time.Second + time.Millisecond)
					renewed := install(t, ca, dir, files)
					time.Sleep(renewalTime)
					wantInUse(t, source, renewed)
				}
				if n := warnings.Load(); n != 0 {
					t.Errorf("%d warnings", n)
				}
			})
		})
	}
}

func TestUnusableFilesAreNotUsed(t *testing.T) {
	type spoil func(*testing.T, *certtest.Authority, certfile.Files)
	issue := func(change func(*x509.Certificate)) spoil {
		return func(_ *testing.T, ca *certtest.Authority, files certfile.Files) { ca.Issue(files, change) }
	}

	for name, c := range map[string]struct {
		spoil       spoil
		wouldNotRun bool
	}{
		"expired":       {spoil: issue(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })},
		"not yet valid": {spoil: issue(func(c *x509.Certificate) { c.NotBefore = time.Now().Add(30 * time.Minute) })},
		"another host":  {spoil: issue(func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 9)} })},
		"only for clients": {spoil: issue(func(c *x509.Certificate) {
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		})},
		"a chain that is cut off": {spoil: func(t *testing.T, ca *certtest.Authority, files certfile.Files) {
			ca.Issue(files)
			leaf, err := os.ReadFile(files.Cert)
			must(t, err)
			must(t, os.WriteFile(files.Cert, append(leaf, ca.PEM()[:100]...), 0o600))
		}},
		"the old key": {wouldNotRun: true, spoil: func(t *testing.T, ca *certtest.Authority, files certfile.Files) {
			files.Key = filepath.Join(t.TempDir(), "key.pem")
			ca.Issue(files)
		}},
		"no key": {wouldNotRun: true, spoil: func(t *testing.T, _ *certtest.Authority, files certfile.Files) {
			must(t, os.Remove(files.Key))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca := certtest.NewAuthority(t, year)
				files := certtest.FilesIn(t.TempDir())
				first := ca.Issue(files)
				source, warnings := watch(t, files)

				c.spoil(t, ca, files)
				time.Sleep(time.Minute + time.Millisecond)
				if err := source.Reread(); err == nil || errors.Is(err, certfile.ErrRejected) == c.wouldNotRun {
					t.Errorf("got %v", err)
				}
				wantInUse(t, source, first)
				if n := warnings.Load(); n != 1 {
					t.Errorf("%d warnings, want one", n)
				}

				repaired := ca.Issue(files)
				time.Sleep(renewalTime)
				wantInUse(t, source, repaired)
			})
		})
	}
}

func TestCertificateIsUsedOnceItIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.NewAuthority(t, year)
		files := certtest.FilesIn(t.TempDir())
		ca.Issue(files)
		source, _ := watch(t, files)

		early := ca.Issue(files, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Minute) })
		time.Sleep(time.Minute + renewalTime)
		wantInUse(t, source, early)
	})
}

// A renewal writes its files one by one, so a poll may see the new certificate with the old key.
func TestRenewalInProgressCausesNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.NewAuthority(t, year)
		files := certtest.FilesIn(t.TempDir())
		ca.Issue(files)
		source, warnings := watch(t, files)
		time.Sleep(9500 * time.Millisecond)

		withoutKey := files
		withoutKey.Key = files.Key + ".new"
		renewed := ca.Issue(withoutKey)
		time.Sleep(time.Second)
		must(t, os.Rename(withoutKey.Key, files.Key))

		time.Sleep(renewalTime)
		wantInUse(t, source, renewed)
		if n := warnings.Load(); n != 0 {
			t.Errorf("%d warnings", n)
		}
	})
}

// A rejected certificate permits a rollback, so it must not hide files with which no binary would start.
func TestGroupReportsTheWorstFault(t *testing.T) {
	ca := certtest.NewAuthority(t, year)
	expired := certtest.FilesIn(t.TempDir())
	keyless := certtest.FilesIn(t.TempDir())

	var group certfile.Group
	for _, files := range []certfile.Files{expired, keyless, expired} {
		ca.Issue(files)
		source, _ := watch(t, files)
		group.Add(source)
	}
	ca.Issue(expired, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	must(t, os.Remove(keyless.Key))

	excusesNothing := func(error) bool { return false }
	if err := group.Reread(excusesNothing); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want the missing key", err)
	}
}

func TestChangesThatClientsAccept(t *testing.T) {
	set := func(hosts ...string) *certfile.Set {
		files := certtest.FilesIn(t.TempDir())
		certtest.NewAuthority(t, year).Issue(files, func(c *x509.Certificate) {
			c.IPAddresses = nil
			c.DNSNames = hosts
		})
		loaded, err := files.Load()
		must(t, err)
		return loaded
	}
	placeholder := set("localhost")
	placeholder.Chain[0].RawIssuer = placeholder.Chain[0].RawSubject
	expired := set("a.example")
	expired.Chain[0].NotAfter = time.Now().Add(-time.Minute)

	for name, c := range map[string]struct{ inUse, next *certfile.Set }{
		"one host fewer":         {set("a.example", "b.example"), set("b.example")},
		"to a wildcard":          {set("www.a.example"), set("*.a.example")},
		"from a wildcard":        {set("*.a.example"), set("www.a.example")},
		"the same wildcard":      {set("*.a.example"), set("*.a.example")},
		"from a self-signed one": {placeholder, set("a.example")},
		"none, though expired":   {expired, expired},
	} {
		if err := certfile.ForClients(c.inUse, c.next); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestChangedConfigurationIsLeftAlone(t *testing.T) {
	other := certtest.FilesIn(t.TempDir())
	otherCA := certtest.NewAuthority(t, year)
	otherCA.Issue(other)
	otherPair, err := certfile.Pair(other.Cert, other.Key)
	must(t, err)

	files := certtest.FilesIn(t.TempDir())
	certtest.NewAuthority(t, year).Issue(files)
	set, err := files.Load()
	must(t, err)
	for name, change := range map[string]func(*tls.Config){
		"another certificate": func(c *tls.Config) { c.Certificates[0] = otherPair },
		"one more CA":         func(c *tls.Config) { c.RootCAs.AppendCertsFromPEM(otherCA.PEM()) },
	} {
		config := set.Config()
		change(config)
		if certfile.SourceOf(config).Apply(config) != config {
			t.Errorf("%s: the change is overridden", name)
		}
	}
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := certtest.FilesIn(t.TempDir())
		ca := certtest.NewAuthority(t, 10*time.Hour)
		first := ca.Issue(files) // for two hours in all
		source, _ := watch(t, files)
		caDue := time.Now().Add(10*time.Hour - 34*time.Hour/5)

		want := func(at, due time.Time) {
			t.Helper()
			if got := source.Expiry(); !got.At.Equal(at) || !got.Due.Equal(due) {
				t.Errorf("got %v, want %v and %v", got, at, due)
			}
		}
		want(first.NotAfter, first.NotAfter.Add(-24*time.Minute))

		// The files count only once they are in use, and the CA counts too.
		ca.Issue(files, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(year) })
		want(first.NotAfter, first.NotAfter.Add(-24*time.Minute))
		must(t, source.Reread())
		want(time.Now().Add(10*time.Hour), caDue)
	})
}
