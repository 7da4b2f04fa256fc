// Package browsertest drives Chromium through the pages of servers that a test has
// started, as a person would: it clicks, types, looks and reads. Chromium is looked for
// on the PATH, and reaches nothing but loopback. The program internal/testsupport/testtools/browser
// speaks to it.
package browsertest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
)

// Keys for Press.
const (
	Tab   = "\t"
	Enter = "\r"
)

// A Browser is one tab of a Chromium of its own. It ends with its test.
type Browser struct {
	t      testing.TB
	driver *tooltest.Tool
}

// A Config says how to start one. The zero value is fine.
type Config struct {
	// Trust are the keys of certificates that are taken without an authority: the
	// SHA-256 of each SubjectPublicKeyInfo, in base64.
	Trust []string

	// Login answers the question of the browser itself for a user and a password.
	User, Password string

	// Patience is how long anything may take; a minute if zero.
	Patience time.Duration
}

// Start starts Chromium, or skips the test where there is none.
func Start(t testing.TB, c Config) *Browser {
	t.Helper()
	program := hosttest.Tool(t, "chromium")
	tooltest.Need(t)
	c.Patience = cmp.Or(c.Patience, time.Minute)
	dir, err := os.MkdirTemp("", "browser-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	driver, err := tooltest.Start("browser")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := driver.Close(); err != nil {
			t.Error(err)
		}
	})
	b := &Browser{t: t, driver: driver}
	b.call("start chromium", "Launch", Launch{Config: c, Program: program, Dir: dir}, nil)
	t.Cleanup(func() {
		if t.Failed() {
			text, err := eval[string](b, "document.body.innerText")
			if err != nil {
				text = err.Error()
			}
			t.Logf("the page says:\n%s\n%s", text, b.Errors())
		}
	})
	return b
}

// call calls a method of the driver. If that fails, so does the test, with what it tried.
func (b *Browser) call(what, method string, arg, reply any) {
	b.t.Helper()
	if err := b.driver.Call(method, arg, reply); err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
}

// Errors returns what the console of the page has in red.
func (b *Browser) Errors() (lines []string) {
	b.t.Helper()
	b.call("read the console", "Errors", None{}, &lines)
	return lines
}

// Open opens a page on loopback.
func (b *Browser) Open(address string) {
	b.t.Helper()
	u, err := url.Parse(address)
	if err != nil || !net.ParseIP(u.Hostname()).IsLoopback() {
		b.t.Fatalf("%q is not on loopback (%v)", address, err)
	}
	b.call("open "+address, "Open", address, nil)
}

// eval returns what a script says, once it is no promise any more.
func eval[T any](b *Browser, script string) (v T, err error) {
	var result []byte
	if err = b.driver.Call("Evaluate", script, &result); err == nil {
		err = json.Unmarshal(result, &v)
	}
	return v, err
}

// Eval returns what a script in the page says.
func Eval[T any](b *Browser, script string) T {
	b.t.Helper()
	v, err := eval[T](b, script)
	if err != nil {
		b.t.Fatalf("%s: %v", script, err)
	}
	return v
}

// Await returns once condition, a script, is true. It is looked at whenever the page
// changes.
func (b *Browser) Await(condition string) {
	b.t.Helper()
	_, err := eval[bool](b, `new Promise(done => {
		const watch = new MutationObserver(look)
		function look() { if (`+condition+`) { watch.disconnect(); done(true) } }
		watch.observe(document, { subtree: true, childList: true, attributes: true, characterData: true })
		look()
	})`)
	if err != nil {
		b.t.Fatalf("wait until %s: %v", condition, err)
	}
}

// Says returns once the text of the page has all of that.
func (b *Browser) Says(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.Await(fmt.Sprintf("document.body.innerText.includes(%s)", quote(text)))
	}
}

// Text is what the page shows.
func (b *Browser) Text() string {
	b.t.Helper()
	return Eval[string](b, "document.body.innerText")
}

// button is a script for the button with a label that can be pressed now: in the dialog,
// if one is open.
func button(label string) string {
	return fmt.Sprintf(`[...(document.querySelector('dialog[open]') || document).querySelectorAll('button')]
		.find(b => b.textContent === %s && !b.disabled && b.ariaDisabled !== 'true' && b.checkVisibility())`, quote(label))
}

// Click presses the button with a label, once it is there, with the mouse.
func (b *Browser) Click(label string) {
	b.t.Helper()
	b.call("click "+label, "Click", b.middle(button(label)), nil)
}

// Tick clicks on the checkbox whose label has text in it.
func (b *Browser) Tick(text string) {
	b.t.Helper()
	box := `[...document.querySelectorAll('dialog[open] label')].find(l => l.innerText.includes(` + quote(text) + `))?.control`
	b.call("tick "+text, "Click", b.middle(box), nil)
}

// Choose presses the button with a label, and picks a file in the picker that it opens.
func (b *Browser) Choose(label, path string) {
	b.t.Helper()
	b.call("choose "+path, "Choose", File{Path: path, At: b.middle(button(label))}, nil)
}

// Drop drags a file onto the button with a label.
func (b *Browser) Drop(label, path string) {
	b.t.Helper()
	b.call("drop "+path, "Drop", File{Path: path, At: b.middle(button(label))}, nil)
}

// middle waits for the element that a script gives, scrolls to it, and returns where it is.
func (b *Browser) middle(element string) Point {
	b.t.Helper()
	b.Await(element)
	return Eval[Point](b, `(e => {
		e.scrollIntoView({ block: 'center' })
		const r = e.getBoundingClientRect()
		return { X: r.x + r.width / 2, Y: r.y + r.height / 2 }
	})(`+element+`)`)
}

// Press presses keys: text, Tab, Enter.
func (b *Browser) Press(keys string) {
	b.t.Helper()
	b.call("press keys", "Press", keys, nil)
}

// Focus puts the focus on what a selector finds.
func (b *Browser) Focus(selector string) {
	b.t.Helper()
	b.Await("document.querySelector(" + quote(selector) + ")?.checkVisibility()")
	Eval[bool](b, "document.querySelector("+quote(selector)+").focus() || true")
}

// Type types text into the field that a selector finds.
func (b *Browser) Type(selector, text string) {
	b.t.Helper()
	b.Focus(selector)
	b.Press(text)
}

// Focused is the text of what has the focus, or its id if it has none.
func (b *Browser) Focused() string {
	b.t.Helper()
	return Eval[string](b, "document.activeElement.textContent.trim().length < 40 && document.activeElement.textContent.trim() || document.activeElement.id || document.activeElement.tagName")
}

// Buttons are the labels of those that the page has.
func (b *Browser) Buttons() []string {
	b.t.Helper()
	return Eval[[]string](b, "[...document.querySelectorAll('#actions button')].map(b => b.textContent)")
}

// Tone is the colour of the headline: calm, good, waits or bad.
func (b *Browser) Tone() string {
	b.t.Helper()
	return Eval[string](b, "document.getElementById('hero').dataset.tone")
}

// Size gives the window another size, and says whether it is dark there.
func (b *Browser) Size(width, height int64, dark bool) {
	b.t.Helper()
	b.call("set the size", "Resize", Window{Width: width, Height: height, Dark: dark}, nil)
}

// Keep writes a picture of the page to DIR/name.png, if the variable LEADERLAST_PICTURES names a directory DIR.
func (b *Browser) Keep(name string) {
	b.t.Helper()
	if !Pictures() {
		return
	}
	Eval[bool](b, "Promise.allSettled(document.getAnimations().map(a => a.finished)).then(() => true)")
	if err := os.WriteFile(filepath.Join(os.Getenv("LEADERLAST_PICTURES"), name+".png"), b.Picture(), 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// Pictures reports whether Keep writes any.
func Pictures() bool { return os.Getenv("LEADERLAST_PICTURES") != "" }

// Picture is a PNG of the whole page.
func (b *Browser) Picture() (png []byte) {
	b.t.Helper()
	b.call("take a picture", "Screenshot", None{}, &png)
	return png
}

// quote returns text as a string of JavaScript.
func quote(text string) string {
	b, _ := json.Marshal(text) // of a string that always works
	return string(b)
}
