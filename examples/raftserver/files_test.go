package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A form derives a realistic variant from a valid input, which is a text or the path of a folder.
type form func(t testing.TB, good string) string

// Files produced by people, editors, Windows, spreadsheets and archivers either work like the originals, or are
// refused.
func TestFilesAsPeopleMakeThem(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	d := newFileFixture(t)
	for _, kind := range []struct {
		file    string
		use     func(t *testing.T, made string) (does, message string)
		good    string
		forms   map[string]form
		message map[string]string // part of the expected refusal, by form; others must work, unless damaged
	}{
		{"release.pub", d.trusts, d.public, texts(t, map[string]form{
			"no comment":            func(_ testing.TB, good string) string { return strings.SplitAfter(good, "\n")[1] },
			"two keys in one file":  func(_ testing.TB, good string) string { return good + d.strangers },
			"the key, not its file": func(testing.TB, string) string { return d.publicLine },
			"a name of no file":     func(testing.TB, string) string { return d.dir + "/relaese.pub" },
		}), map[string]string{
			"two keys in one file": "there is more than one public key in it; give each a file of its own",
			"a name of no file":    "no such file",
		}},
		{"release.key", d.signs, d.secret, texts(t, nil), nil},
		{"the password of release.key", d.opens, "a b#c", texts(t, nil), map[string]string{
			"blank lines":                "everything but the last line end counts",
			"spaces behind":              "everything but the last line end counts",
			"non-breaking spaces behind": "everything but the last line end counts",
		}},
		{"a token", d.sends, d.token, texts(t, map[string]form{
			"a last line of spaces": func(_ testing.TB, good string) string { return good + "\n  " },
			"Bearer before it":      func(_ testing.TB, good string) string { return "Bearer " + good },
			"the header of curl":    func(_ testing.TB, good string) string { return "Authorization: Bearer " + good },
			"the answer of the server": func(_ testing.TB, good string) string {
				return `{"Info": {"id": "m1"}, "Token": "` + good + `"}`
			},
		}), nil},
		{"users", d.letsIn, "admin:a b#c\nguest:g\n", texts(t, map[string]form{
			"a comment and a blank line": func(_ testing.TB, good string) string { return "# who may upgrade\n\n" + good },
			"no password":                func(_ testing.TB, good string) string { return good + "\nkim\n" },
		}), map[string]string{
			"a spreadsheet": "line 1: it is not name:password",
			"no password":   "line 4: it is not name:password",
		}},
		{"sha256sums", d.lists, d.sums, sumsForms(d.folder), map[string]string{
			"Windows line ends": "Windows line ends", "Notepad": "has a byte-order mark",
			"PowerShell": "has a byte-order mark", "Get-FileHash": "line 1 has its digest in capitals",
			"sha256sum --tag": "in the format of openssl or shasum --tag", "openssl": "in the format of openssl or shasum --tag",
			"one space": "one space between digest and name", "a blank last line": "is blank",
			"no newline":            "has no line end after its last line: it was cut off, or an editor has saved it",
			"backslashes in names":  "has a backslash, as Windows writes paths",
			"signed and saved anew": "Windows line ends now: it was saved again after it was signed",
		}},
		{"manifest.json", d.describes, manifestText, texts(t, map[string]form{
			"a counter in quotes": replaced(`7`, `"7"`),
			"a time with a space": replaced("T00:00:00Z", " 00:00:00Z"),
			"a trailing comma":    replaced("\"\n}", "\",\n}"),
			"a comment":           replaced("{\n", "{\n  // by hand\n"),
		}), map[string]string{
			"a counter in quotes": `the counter is "7"; it must be a number without quotes`,
			"a time with a space": `a time is written "2027-02-01T00:00:00Z"`,
			"a trailing comma":    "line 6: there is a comma after the last value",
			"a comment":           "line 2: there is a comment, which JSON does not have",
			"a comment line":      "line 1: there is a comment, which JSON does not have",
		}},
		{"a signed release, packed again", d.installs, d.archive, archiveForms(d.folder, d.files), map[string]string{
			"7-Zip, 7z": "this is a 7z archive", "tar": "this is a tar archive that is not compressed",
			"tar.xz": "this is an xz file", "7-Zip, LZMA": "is compressed by method 14",
			"cut off": "is cut off", "empty": "this is an empty file", "a web page": "this is an HTML page",
			"a password": "is encrypted", "a zip in gzip": "the gzip data contains a zip archive",
		}},
		{"what is packed", d.packs, d.folder, map[string]form{
			"what the Finder leaves": left(".DS_Store", "bin/.DS_Store", "bin/linux/amd64/.DS_Store",
				"bin/linux/amd64/._raftkvd", "__MACOSX/x"),
			"what Windows leaves":  left("Thumbs.db", "bin/linux/amd64/desktop.ini"),
			"a manual manifest":    left("manifest.json"),
			"the key that signs":   left("release.key"),
			"no binary":            func(t testing.TB, _ string) string { return t.TempDir() },
			"a name with a space":  left("read me"),
			"a text as the binary": left("bin/linux/amd64/raftkvd"),
		}, map[string]string{
			"no binary":            "there is no binary, no file named bin/<os>/<arch>/<name>",
			"a text as the binary": "is a text, which does not run on linux/amd64",
		}},
		{"a member's certificate", d.proves, d.certificate, texts(t, map[string]form{
			"a chain":                        func(_ testing.TB, good string) string { return good + d.authority },
			"openssl pkcs12":                 func(_ testing.TB, good string) string { return "Bag Attributes\n    friendlyName: m1\n" + good },
			"DER":                            func(testing.TB, string) string { return d.der },
			"its key":                        func(testing.TB, string) string { return d.certificateKey },
			"another member's":               func(testing.TB, string) string { return d.otherMember },
			"with its key":                   func(_ testing.TB, good string) string { return good + d.certificateKey },
			"another member's, with its key": func(testing.TB, string) string { return d.otherMember + d.otherKey },
			"a web server's":                 func(t testing.TB, _ string) string { return selfSigned(t) },
			"that of the authority":          func(testing.TB, string) string { return d.authority },
			"of another authority":           func(testing.TB, string) string { return d.otherAuthority },
		}), map[string]string{
			"its key":                        "but did find a private key",
			"another member's, with its key": "is the certificate of m2, and this is m1",
			"a web server's":                 "did not sign",
			"another member's":               "does not match",
			"that of the authority":          "does not match",
			"of another authority":           "does not match",
		}},
		{"the members", d.starts, "m1=127.0.0.1:9101,https://127.0.0.1:9111", map[string]form{
			"a space after the comma":   replaced(",", ", "),
			"all in one, with commas":   func(_ testing.TB, good string) string { return good + ",m2=127.0.0.1:9102,https://127.0.0.1:9112" },
			"a URL without https":       replaced("https://", ""),
			"http":                      replaced("https://", "http://"),
			"the URL of another port":   replaced("9111", "9112"),
			"semicolons for the commas": replaced(",", ";"),
		}, map[string]string{
			"all in one, with commas":   "each has a --member of its own: write --member m1=127.0.0.1:9101,https://127.0.0.1:9111 --member m2=",
			"a URL without https":       "write https://127.0.0.1:9111",
			"http":                      "write https://127.0.0.1:9111",
			"the URL of another port":   "127.0.0.1:9112 is another port than the one that is listened on",
			"semicolons for the commas": "such as m1=127.0.0.1:9101,https://127.0.0.1:9111",
		}},
	} {
		t.Run(kind.file, func(t *testing.T) {
			good, message := kind.use(t, kind.good)
			if good == "" {
				t.Fatalf("the good one does nothing: %s", message)
			}
			for name := range kind.message {
				if kind.forms[name] == nil {
					t.Errorf("nobody makes it as %q", name)
				}
			}
			for name, change := range kind.forms {
				t.Run(name, func(t *testing.T) {
					does, message := kind.use(t, change(t, kind.good))
					want := kind.message[name]
					_, isDamaged := texttest.Damaged("")[name]
					switch {
					case want == "" && isDamaged && does == "" && message != "":
					case want == "" && does != good:
						t.Errorf("does %q, and the good one %q\n%s", does, good, message)
					case want != "" && (does != "" || !strings.Contains(message, want)):
						t.Errorf("want a word of %q, have %q %s", want, does, message)
					}
				})
			}
		})
	}
}

func saved(name string) form {
	return func(t testing.TB, good string) string { return texttest.Saved(t, good)[name] }
}

func marred(name string) form {
	return func(_ testing.TB, good string) string { return texttest.Damaged(good)[name] }
}

func replaced(old, by string) form {
	return func(_ testing.TB, good string) string { return strings.Replace(good, old, by, 1) }
}

// texts returns the forms that apply to any text, plus more.
func texts(t testing.TB, more map[string]form) map[string]form {
	forms := map[string]form{}
	for name := range texttest.Saved(t, "") {
		forms[name] = saved(name)
	}
	for name := range texttest.Damaged("") {
		forms[name] = marred(name)
	}
	for name, f := range more {
		forms[name] = f
	}
	return forms
}

const manifestText = `{
  "product": "raftkvd",
  "version": "1.2.0",
  "counter": 7,
  "expires": "2099-02-01T00:00:00Z"
}
`

// left returns a form that adds stray files to a release.
func left(names ...string) form {
	return func(t testing.TB, folder string) string {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(folder)); err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			text := "left behind"
			if name == "release.key" {
				text = unusedKey(t)
			}
			file := filepath.Join(dir, name)
			err := os.MkdirAll(filepath.Dir(file), 0o755)
			if err := errors.Join(err, os.WriteFile(file, []byte(text), 0o755)); err != nil {
				t.Fatal(err)
			}
		}
		return dir
	}
}

// sumsForms returns forms that write sha256sums into a release folder, by running or imitating various tools.
func sumsForms(folder string) map[string]form {
	shell := func(binary, command string) form {
		return func(t testing.TB, _ string) string {
			hosttest.Tool(t, binary)
			cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
			cmd.Dir = folder
			out, err := cmd.Output()
			if err != nil {
				t.Fatalf("%s: %v", command, err)
			}
			return string(out)
		}
	}
	return map[string]form{
		"sha256sum, unsorted":  shell("sha256sum", `find . -type f ! -name 'sha256sums*' | sort -r | xargs sha256sum`),
		"sha256sum -b":         shell("sha256sum", `find * -type f ! -name 'sha256sums*' | xargs sha256sum -b`),
		"sha256sum --tag":      shell("sha256sum", `find * -type f ! -name 'sha256sums*' | xargs sha256sum --tag`),
		"openssl":              shell("openssl", `find * -type f ! -name 'sha256sums*' | xargs openssl dgst -sha256`),
		"Windows line ends":    shell("sed", `sed 's/$/\r/' sha256sums`),
		"Notepad":              shell("sed", `printf '\357\273\277'; sed 's/$/\r/' sha256sums`),
		"PowerShell":           shell("iconv", `printf '\377\376'; sed 's/$/\r/' sha256sums | iconv -t UTF-16LE`),
		"Get-FileHash":         shell("awk", `awk '{ print toupper($1) "  " $2 }' sha256sums`),
		"one space":            shell("sed", `sed 's/  / /' sha256sums`),
		"a blank last line":    shell("cat", `cat sha256sums; echo`),
		"no newline":           shell("head", `head -c -1 sha256sums`),
		"backslashes in names": shell("sed", `sed 's#/#\\#g' sha256sums`),
		"signed and saved anew": func(_ testing.TB, good string) string {
			return "signed " + strings.ReplaceAll(good, "\n", "\r\n")
		},
	}
}

// archiveForms returns forms that repack the folder, with the real archiver if Debian packages it.
func archiveForms(folder string, files []archivertest.File) map[string]form {
	const commit = `cp -r "$2" "$1.d" && cd "$1.d" && git init -q . && git add -A -f . &&
		git -c user.name=kim -c user.email=kim@example.com commit -qm release`
	forms := map[string]form{}
	for name, c := range map[string][2]string{
		"Info-ZIP":                       {"zip", `cd "$2" && zip -qr "$1.zip" . && mv "$1.zip" "$1"`},
		"Info-ZIP, a pipe":               {"zip", `cd "$2" && zip -qr - . | cat > "$1"`},
		"Info-ZIP, from outside":         {"zip", `zip -qr "$1.zip" "$2" && mv "$1.zip" "$1"`},
		"Info-ZIP, from outside, a pipe": {"zip", `zip -qr - "$2" | cat > "$1"`},
		"Info-ZIP, stored":               {"zip", `cd "$2" && zip -q0rX "$1.zip" . && mv "$1.zip" "$1"`},
		"GNU tar, ustar":                 {"tar", `cd "$2" && tar --format=ustar -czf "$1" *`},
		"GNU tar, a pipe":                {"tar", `cd "$2" && tar -c . | gzip -9 > "$1"`},
		"7-Zip, zip":                     {"7zz", `cd "$2" && 7zz a -bd -tzip "$1.zip" . && mv "$1.zip" "$1"`},
		"7-Zip, from outside":            {"7zz", `7zz a -bd -tzip "$1.zip" "$2" && mv "$1.zip" "$1"`},
		"7-Zip, tar.gz":                  {"7zz", `7zz a -bd -ttar "$1.tar" "$2" && 7zz a -bd -tgzip "$1.gz" "$1.tar" && mv "$1.gz" "$1"`},
		"7-Zip, 7z":                      {"7zz", `7zz a -bd "$1.7z" "$2" && mv "$1.7z" "$1"`},
		"7-Zip, LZMA":                    {"7zz", `cd "$2" && 7zz a -bd -tzip -mm=LZMA "$1.zip" . && mv "$1.zip" "$1"`},
		"libarchive, zip":                {"bsdtar", `cd "$2" && bsdtar --format zip -cf "$1" *`},
		"libarchive, zip by its name":    {"bsdtar", `cd "$2" && bsdtar -a -cf "$1.zip" . && mv "$1.zip" "$1"`},
		"libarchive, from outside":       {"bsdtar", `bsdtar --format zip -cf "$1" "$2"`},
		"libarchive, tar.gz":             {"bsdtar", `bsdtar -czf "$1" "$2"`},
		"libarchive, pax":                {"bsdtar", `cd "$2" && bsdtar --format pax -czf "$1" .`},
		"GNU tar":                        {"tar", `cd "$2" && tar -czf "$1" .`},
		"GNU tar, names given":           {"tar", `cd "$2" && tar -czf "$1" *`},
		"GNU tar, from outside":          {"tar", `tar -czf "$1" "./$2"`},
		"GNU tar, pax":                   {"tar", `tar --format=pax -czf "$1" "$2"`},
		"GNU tar, extended attributes": {"setfattr", `cp -r "$2" "$1.d" && cd "$1.d" &&
			setfattr -n user.com.apple.provenance -v x LICENSE && tar --xattrs -czf "$1" .`},
		"Python, zip":                   {"python3", `python3 -m zipfile -c "$1" "$2"`},
		"Python, shutil":                {"python3", `python3 -c 'import shutil,sys; shutil.make_archive(sys.argv[1], "zip", sys.argv[2])' "$1" "$2" && mv "$1.zip" "$1"`},
		"Python, tar.gz":                {"python3", `python3 -m tarfile -c "$1.tgz" "$2" && mv "$1.tgz" "$1"`},
		"git archive, zip":              {"git", commit + ` && git archive --format=zip -o "$1" HEAD`},
		"git archive, tar.gz, a folder": {"git", commit + ` && git archive --format=tar.gz --prefix=kvd/ -o "$1" HEAD`},
		"tar":                           {"tar", `tar -cf "$1" "$2"`},
		"tar.xz":                        {"xz", `tar -cJf "$1" "$2"`},
		"a password":                    {"zip", `cd "$2" && zip -qr -P secret "$1.zip" . && mv "$1.zip" "$1"`},
		"cut off":                       {"zip", `cd "$2" && zip -qr - . | head -c 900 > "$1"`},
		"a zip in gzip":                 {"zip", `cd "$2" && zip -qr - . | gzip > "$1"`},
		"empty":                         {"true", `: > "$1"`},
		"a web page":                    {"true", `echo '<!DOCTYPE html><title>Log in</title>' > "$1"`},
	} {
		forms[name] = func(t testing.TB, _ string) string {
			hosttest.Tool(t, c[0])
			out := filepath.Join(t.TempDir(), "out")
			cmd := exec.CommandContext(t.Context(), "sh", "-c", c[1], "sh", out, filepath.Base(folder))
			cmd.Dir = filepath.Dir(folder)
			if text, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", c[1], err, text)
			}
			b, err := os.ReadFile(out)
			if err != nil {
				t.Fatal(err)
			}
			return string(b)
		}
	}
	for name, write := range archivertest.Tools {
		forms[name] = func(t testing.TB, _ string) string { return string(write(t, files)) }
		forms[name+", from outside"] = func(t testing.TB, _ string) string {
			within := slices.Clone(files)
			for i := range within {
				within[i].Name = "My Release 1.2.0 (2)/" + within[i].Name
			}
			return string(write(t, within))
		}
	}
	return forms
}
