package staging_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// signedRelease returns an archive that all the keys have signed, and its head.
func signedRelease(t *testing.T, version string, keys ...archive.PrivateKey) ([]byte, archive.Head) {
	data := archivetest.Pack(t, archivetest.Spec{
		Product: "kvd", Program: "kvd", Version: version, Unsigned: true,
		Files: map[string][]byte{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": []byte(Script(version))},
	}).Bytes
	for _, key := range keys {
		var signed bytes.Buffer
		if err := archive.Sign(&signed, bytes.NewReader(data), int64(len(data)), key, ""); err != nil {
			t.Fatal(err)
		}
		data = signed.Bytes()
	}
	head, err := archive.ReadHead(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	return data, head
}

// 1.0.0 trusts only the key a, and installs 1.1.0, which a, b and c have signed. Then 1.2.0 is installed.
func TestCosignedReleaseStaysATarget(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	keys := map[rune]archive.PrivateKey{'a': newKey(t), 'b': newKey(t), 'c': newKey(t), 'd': newKey(t)}
	release, forged := signedRelease(t, "1.1.0", keys['a'], keys['b'], keys['c'])
	_, other := signedRelease(t, "9.0.0", keys['a'], keys['b'], keys['c'])
	forged.Signatures = other.Signatures
	save := func(head *archive.Head) func(*journal.Journal) {
		binary := archive.DigestOf([]byte(Script("1.1.0")))
		return func(j *journal.Journal) { j.Cosign(binary, j.SignedBy(binary), head) }
	}
	for name, c := range map[string]struct {
		first, last string // the keys that 1.1.0 trusts, and that are trusted in the end
		threshold   int
		edit        func(*journal.Journal)
		valid       bool
	}{
		"rotation":                    {"ab", "b", 1, nil, true},
		"key is trusted only later":   {"a", "b", 1, nil, true},
		"no signer is trusted":        {"ab", "d", 1, nil, false},
		"threshold is met":            {"ab", "bc", 2, nil, true},
		"threshold is not met":        {"ab", "cd", 2, nil, false},
		"head erased, key verified":   {"ab", "b", 1, save(nil), true},
		"head erased, key unverified": {"a", "b", 1, save(nil), false},
		"forged signature":            {"a", "b", 1, save(&forged), false},
		"head of another release":     {"a", "b", 1, save(&other), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				must := func(_ any, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				m := NewMachine(t)
				boot := func(trusted string, threshold int) *Proc {
					m.Edit = func(c *Config) {
						c.Keys, c.Threshold, c.AllowUnsigned = nil, threshold, true
						for _, name := range trusted {
							c.Keys = append(c.Keys, keys[name].Public())
						}
					}
					return m.Boot()
				}
				p := boot("a", 1)
				must(p.Stage(t.Context(), bytes.NewReader(release), api.StageOptions{}))
				must(p.Start(t.Context(), StartOptions{}))
				<-p.Ended
				p = boot(c.first, 1)
				must(p.EndOfRun())
				if p = install(t, m, p, "1.2.0", 2, keys['a']); c.edit != nil {
					synctest.Wait()
					must(nil, p.Guard.Journal.Edit(c.edit))
				}
				p.End()
				p = boot(c.last, c.threshold)
				defer p.End()
				r, err := p.PeerReport(t.Context())
				if err != nil || r.Previous != "1.1.0" || slices.Contains(r.Revoked, keys['a'].ID()) == c.valid {
					t.Errorf("the previous binary %s has the revoked keys %q, %v", r.Previous, r.Revoked, err)
				}
			})
		})
	}
}
