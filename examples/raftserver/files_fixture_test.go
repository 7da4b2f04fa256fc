package main

import (
	"archive/zip"
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A fileFixture holds a valid file of each kind that operators create for a server. Its methods try a variant in place
// of one, and return its effect ("" if it is refused) and the printed message.
type fileFixture struct {
	dir string

	public, publicLine, strangers string // release.pub, the key in it, and an untrusted key
	secret                        string // release.key
	token, sums                   string

	archive string              // a signed release
	folder  string              // the directory that was packed
	files   []archivertest.File // the files in folder

	certificate, certificateKey, authority, der string
	otherMember, otherKey, otherAuthority       string
}

func newFileFixture(t *testing.T) *fileFixture {
	d := &fileFixture{dir: t.TempDir(), token: "YWRtaW4.1797000000.c2lnbmVk"}
	key, other := newKey(t), newKey(t)
	d.public, d.publicLine, d.strangers = key.Public().Text(), key.Public().String(), other.Public().Text()
	d.secret = keyText(t, key)
	p := archivetest.Pack(t, archivetest.Spec{Product: product, Program: product, Version: "1.2.0", Counter: 7, Key: key,
		Platforms: []archive.Platform{{OS: "linux", Arch: "amd64"}}, Files: map[string][]byte{
			"LICENSE": []byte("free"), "empty": {}, "bin/linux/amd64/tool": []byte("#!/bin/sh\n"),
			"site/.DS_Store":                    []byte("listed, so it belongs to the release"),
			"assets/" + strings.Repeat("s", 95): []byte("a name that does not fit into the header of a tar")}})
	d.archive, d.folder = string(p.Bytes), filepath.Join(d.dir, "My Release 1.2.0 (2)")
	r, err := zip.NewReader(bytes.NewReader(p.Bytes), int64(len(p.Bytes)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range r.File {
		content, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		d.files = append(d.files, archivertest.File{Name: f.Name, Content: string(b)})
		d.write(t, filepath.Join(filepath.Base(d.folder), f.Name), string(b))
		if f.Name == archive.SumsName {
			d.sums = string(b)
		}
	}
	d.certificates(t)
	return d
}

func (d *fileFixture) certificates(t *testing.T) {
	read := func(name string) string {
		b, err := os.ReadFile(filepath.Join(d.dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	for _, dir := range []string{"certificates", "others"} {
		authority, err := democerts.New()
		if err != nil {
			t.Fatal(err)
		}
		in := filepath.Join(d.dir, dir)
		if err := errors.Join(os.Mkdir(in, 0o700), authority.Write(in, "m1")); err != nil {
			t.Fatal(err)
		}
		if dir == "certificates" {
			cert, key, err := authority.Member("m2")
			if err != nil {
				t.Fatal(err)
			}
			d.otherMember, d.otherKey = string(cert), string(key)
		}
	}
	d.certificate, d.certificateKey = read("certificates/"+democerts.CertFile), read("certificates/"+democerts.KeyFile)
	d.authority, d.otherAuthority = read("certificates/"+democerts.CAFile), read("others/"+democerts.CertFile)
	block, _ := pem.Decode([]byte(d.certificate))
	d.der = string(block.Bytes)
}

func newKey(t testing.TB) archive.PrivateKey {
	t.Helper()
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func keyText(t testing.TB, key archive.PrivateKey) string {
	t.Helper()
	text, err := key.Text("")
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// selfSigned returns a self-signed server certificate with its key.
func selfSigned(t testing.TB) string {
	t.Helper()
	srv := httptest.NewTLSServer(nil)
	defer srv.Close()
	pair := srv.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}

func unusedKey(t testing.TB) string { return keyText(t, newKey(t)) }

// write creates a file that only its owner can read.
func (d *fileFixture) write(t testing.TB, name, text string) string {
	t.Helper()
	file := filepath.Join(d.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// upgrade runs an upgrade command, and returns its output with normalized whitespace.
func (d *fileFixture) upgrade(t testing.TB, args ...string) (out string, ok bool) {
	t.Helper()
	var text bytes.Buffer
	root := &cobra.Command{Use: product, SilenceUsage: true}
	root.AddCommand(upgradeCommand())
	root.SetArgs(append([]string{"upgrade"}, args...))
	root.SetIn(strings.NewReader(""))
	root.SetOut(&text)
	root.SetErr(&text)
	code := upgradecmd.Execute(t.Context(), root)
	return strings.Join(strings.Fields(text.String()), " "), code == 0
}

// inspect returns the release in an archive, without the container and what varies.
func (d *fileFixture) inspect(t testing.TB, file string, less func(*archive.Release), args ...string) (does, message string) {
	t.Helper()
	out, ok := d.upgrade(t, append([]string{"inspect", "-o", "json", file}, args...)...)
	if !ok {
		out, _ = d.upgrade(t, append([]string{"inspect", file}, args...)...)
		return "", out
	}
	var got struct{ Release archive.Release }
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	got.Release.Archive, got.Release.Size = "", 0
	less(&got.Release)
	return fmt.Sprintf("%+v", got.Release), ""
}

func (d *fileFixture) trusts(t *testing.T, made string) (does, message string) {
	key := made
	if key != d.publicLine && !strings.HasPrefix(key, d.dir) {
		key = d.write(t, "release.pub", made)
	}
	return d.inspect(t, d.write(t, "release.zip", d.archive), func(*archive.Release) {}, "--pub", key)
}

func (d *fileFixture) signs(t *testing.T, made string) (does, message string) {
	out, ok := d.upgrade(t, "sign", "--key", d.write(t, "release.key", made), "--out", filepath.Join(d.dir, "signed.zip"),
		d.write(t, "release.zip", d.archive))
	if !ok {
		return "", out
	}
	return out, ""
}

// lockedKey has the password "a b#c", and is cheap to decrypt. A key from keygen takes a gigabyte and several seconds.
const lockedKey = `untrusted comment: minisign encrypted secret key
RWRTY0IyUYhQ+x7TydXYl0fVVnz0TVmtgLm5RpFdZ5zkQpB9fwsAgAAAAAAAAAAAEAAAAAAA7aIysu7Pgz5TyucAmx0P1YjCHOLCnh5kKhOHxQkIgtAAl8Fz` +
	`rGB2tYPqBvW8EsPvJ6zwBp51k2D7PhMZ9iwh/rRdSGA6xc4QJluxqVyvhcPwdUkaQwRCJj7Y+nI6RQ3ty9kfVhAbmss=
`

func (d *fileFixture) opens(t *testing.T, made string) (does, message string) {
	out, ok := d.upgrade(t, "sign", "--key", d.write(t, "locked.key", lockedKey), "--password-file", d.write(t, "password", made),
		"--out", filepath.Join(d.dir, "signed.zip"), d.write(t, "release.zip", d.archive))
	if !ok {
		return "", out
	}
	return out, ""
}

func (d *fileFixture) sends(t *testing.T, made string) (does, message string) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		does = r.Header.Get("Authorization")
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer srv.Close()
	message, _ = d.upgrade(t, "status", "--endpoint", srv.URL, "--token-file", d.write(t, "token", made))
	srv.Close()
	return does, message
}

func (d *fileFixture) letsIn(t *testing.T, made string) (does, message string) {
	dir := filepath.Dir(d.write(t, "data/users", made))
	accounts, err := web.Open(dir)
	if err != nil {
		return "", err.Error()
	}
	name, password, err := web.Login(dir) // as the commands do
	if err != nil {
		return "", err.Error()
	}
	for _, user := range [][2]string{{"admin", "a b#c"}, {"guest", "g"}, {name, password}} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.SetBasicAuth(user[0], user[1])
		if _, err := accounts.User(r); err != nil {
			return "", user[0] + ": " + err.Error()
		}
	}
	return "lets in both, and the commands as " + name, ""
}

// packed is the folder as a zip with another file in it, and without its signature.
func (d *fileFixture) packed(t *testing.T, name, content string, signed bool) string {
	t.Helper()
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, f := range d.files {
		if f.Name == name {
			f.Content = content
		}
		if strings.HasSuffix(f.Name, ".minisig") && !signed {
			continue
		}
		part, err := w.Create(f.Name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(part, f.Content); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return d.write(t, "packed.zip", b.String())
}

func (d *fileFixture) lists(t *testing.T, made string) (does, message string) {
	made, signed := strings.CutPrefix(made, "signed ")
	args := []string{}
	if signed {
		args = []string{"--pub", d.publicLine}
	}
	return d.inspect(t, d.packed(t, archive.SumsName, made, signed), func(r *archive.Release) { r.Sums = "" }, args...)
}

func (d *fileFixture) describes(t *testing.T, made string) (does, message string) {
	old := ""
	for _, f := range d.files {
		if f.Name == archive.ManifestName {
			old = archive.DigestOf([]byte(f.Content)).Hex()
		}
	}
	sums := strings.Replace(d.sums, old, archive.DigestOf([]byte(made)).Hex(), 1)
	files := d.files
	d.files = slices.Clone(files)
	defer func() { d.files = files }()
	for i := range d.files {
		if d.files[i].Name == archive.SumsName {
			d.files[i].Content = sums
		}
	}
	return d.inspect(t, d.packed(t, archive.ManifestName, made, false), func(r *archive.Release) {
		*r = archive.Release{Manifest: r.Manifest}
	})
}

// installs verifies a release as a server does, and checks that it can be signed again.
func (d *fileFixture) installs(t *testing.T, made string) (does, message string) {
	file := d.write(t, "release.zip", made)
	if does, message = d.inspect(t, file, func(*archive.Release) {}, "--pub", d.publicLine); does == "" {
		return does, message
	}
	other := newKey(t)
	out, ok := d.upgrade(t, "sign", "--key", d.write(t, "other.key", keyText(t, other)), file)
	if !ok {
		return "", out
	}
	if _, message := d.inspect(t, file, func(*archive.Release) {}, "--pub", other.Public().String()); message != "" {
		return "", message
	}
	return does, ""
}

func (d *fileFixture) packs(t *testing.T, made string) (does, message string) {
	out := filepath.Join(d.dir, "made.zip")
	text, ok := d.upgrade(t, "pack", "--version", "1.2.0", "--counter", "7", "--out", out, made)
	if !ok {
		return "", text
	}
	return d.inspect(t, out, func(*archive.Release) {})
}

// serve reads the settings of m1, as at its start.
func (d *fileFixture) serve(t *testing.T, change func(*server)) (does, message string) {
	file := func(name string) string { return filepath.Join(d.dir, "certificates", name) }
	s := &server{id: "m1", memberTexts: []string{"m1=127.0.0.1:9101,https://127.0.0.1:9111"}, allowUnsigned: true,
		restart: "exec", listen: "127.0.0.1:9111", listenPeers: "127.0.0.1:9101", dir: filepath.Join(d.dir, "member"),
		ca: file(democerts.CAFile), cert: file(democerts.CertFile), key: file(democerts.KeyFile)}
	change(s)
	if err := s.open(); err != nil {
		if upgradecmd.ExitCode(err) != upgradecmd.CodeUsage {
			t.Errorf("ends with status %d", upgradecmd.ExitCode(err))
		}
		return "", err.Error()
	}
	return fmt.Sprintf("%+v %x", s.members, s.tls.Certificates[0].Certificate[0]), ""
}

func (d *fileFixture) proves(t *testing.T, made string) (does, message string) {
	return d.serve(t, func(s *server) {
		s.cert = d.write(t, "cert.pem", made)
		if strings.Contains(made, "BEGIN CERTIFICATE") && strings.Contains(made, "PRIVATE KEY") {
			s.key = s.cert
		}
	})
}

func (d *fileFixture) starts(t *testing.T, made string) (does, message string) {
	return d.serve(t, func(s *server) { s.memberTexts = []string{made} })
}
