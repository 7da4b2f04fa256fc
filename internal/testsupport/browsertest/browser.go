// Package browsertest drives Chromium through the web pages of test servers, with mouse and keyboard. Chromium must be
// on the PATH, and can reach only loopback addresses. The command internal/testsupport/testtools/browser controls it.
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

// A Browser is one tab of a dedicated Chromium process, which exits at the end of the test.
type Browser struct {
	t      testing.TB
	driver *tooltest.Tool
}

// A Config holds the options of [Start]. The zero value is valid.
type Config struct {
	// Trust lists the public keys whose certificates are accepted without a CA. Each is the base64 SHA-256 digest of a
	// SubjectPublicKeyInfo.
	Trust []string

	// User and Password are entered in the browser's HTTP authentication dialog.
	User, Password string

	// Patience is the time limit of each operation. The default is one minute.
	Patience time.Duration
}

// Start starts Chromium, or skips the test if it is not installed.
func Start(t testing.TB, c Config) *Browser {
	t.Helper()
	binary := hosttest.Tool(t, "chromium")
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
	b.call("start chromium", "Launch", Launch{Config: c, Program: binary, Dir: dir}, nil)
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

// call calls a method of the driver, and fails the test on an error. what describes the action in the message.
func (b *Browser) call(what, method string, arg, reply any) {
	b.t.Helper()
	if err := b.driver.Call(method, arg, reply); err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
}

// Errors returns the errors and exceptions in the page's console.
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

// eval runs script in the page and returns its result. If the result is a promise, eval waits for it.
func eval[T any](b *Browser, script string) (v T, err error) {
	var result []byte
	if err = b.driver.Call("Evaluate", script, &result); err == nil {
		err = json.Unmarshal(result, &v)
	}
	return v, err
}

// Eval runs script in the page and returns its result. It fails the test on an error.
func Eval[T any](b *Browser, script string) T {
	b.t.Helper()
	v, err := eval[T](b, script)
	if err != nil {
		b.t.Fatalf("%s: %v", script, err)
	}
	return v
}

// Await waits until the JavaScript expression condition is true. It reevaluates it whenever the page changes.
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

// AwaitText waits until the page has shown each of the texts.
func (b *Browser) AwaitText(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.Await(fmt.Sprintf("document.body.innerText.includes(%s)", quote(text)))
	}
}

// Text returns the visible text of the page.
func (b *Browser) Text() string {
	b.t.Helper()
	return Eval[string](b, "document.body.innerText")
}

// button returns a JavaScript expression that finds the visible, enabled button with the given label. If a dialog is
// open, only the dialog is searched.
func button(label string) string {
	return fmt.Sprintf(`[...(document.querySelector('dialog[open]') || document).querySelectorAll('button')]
		.find(b => b.textContent === %s && !b.disabled && b.ariaDisabled !== 'true' && b.checkVisibility())`, quote(label))
}

// Click waits for the button with the given label, and clicks it.
func (b *Browser) Click(label string) {
	b.t.Helper()
	b.call("click "+label, "Click", b.middle(button(label)), nil)
}

// ClickOn waits for the element that matches selector, and clicks it.
func (b *Browser) ClickOn(selector string) {
	b.t.Helper()
	b.call("click "+selector, "Click", b.middle("document.querySelector("+quote(selector)+")"), nil)
}

// Tick clicks on the checkbox whose label has text in it.
func (b *Browser) Tick(text string) {
	b.t.Helper()
	box := `[...document.querySelectorAll('dialog[open] label')].find(l => l.innerText.includes(` + quote(text) + `))?.control`
	b.call("tick "+text, "Click", b.middle(box), nil)
}

// Choose clicks the button with the given label, and selects path in the file picker that opens.
func (b *Browser) Choose(label, path string) {
	b.t.Helper()
	b.call("choose "+path, "Choose", File{Path: path, At: b.middle(button(label))}, nil)
}

// Drop drags the file at path onto the button with the given label.
func (b *Browser) Drop(label, path string) {
	b.t.Helper()
	b.call("drop "+path, "Drop", File{Path: path, At: b.middle(button(label))}, nil)
}

// middle waits until the JavaScript expression element finds an element, scrolls to it, and returns its center.
func (b *Browser) middle(element string) Point {
	b.t.Helper()
	b.Await(element)
	return Eval[Point](b, `(e => {
		e.scrollIntoView({ block: 'center' })
		const r = e.getBoundingClientRect()
		return { X: r.x + r.width / 2, Y: r.y + r.height / 2 }
	})(`+element+`)`)
}

// Press types keys, which may contain text, [Tab] and [Enter].
func (b *Browser) Press(keys string) {
	b.t.Helper()
	b.call("press keys", "Press", keys, nil)
}

// Focus waits until the element that matches selector is visible, and focuses it.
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

// Focused returns the text of the focused element. If the text is empty or long, it returns the ID or the tag name.
func (b *Browser) Focused() string {
	b.t.Helper()
	return Eval[string](b, "document.activeElement.textContent.trim().length < 40 && document.activeElement.textContent.trim() || document.activeElement.id || document.activeElement.tagName")
}

// Buttons returns the labels of the page's action buttons.
func (b *Browser) Buttons() []string {
	b.t.Helper()
	return Eval[[]string](b, "[...document.querySelectorAll('#actions button')].map(b => b.textContent)")
}

// Tone returns the colour class of the headline: "calm", "good", "waits" or "bad".
func (b *Browser) Tone() string {
	b.t.Helper()
	return Eval[string](b, "document.getElementById('hero').dataset.tone")
}

// Size resizes the window, and selects the dark or the light colour scheme.
func (b *Browser) Size(width, height int64, dark bool) {
	b.t.Helper()
	b.call("set the size", "Resize", Window{Width: width, Height: height, Dark: dark}, nil)
}

// SaveScreenshot saves a screenshot as name.png in the directory $LEADERLAST_PICTURES. It does nothing if that is not
// set.
func (b *Browser) SaveScreenshot(name string) {
	b.t.Helper()
	if !Pictures() {
		return
	}
	Eval[bool](b, "Promise.allSettled(document.getAnimations().map(a => a.finished)).then(() => true)")
	if err := os.WriteFile(filepath.Join(os.Getenv("LEADERLAST_PICTURES"), name+".png"), b.Picture(), 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// Pictures reports whether screenshots are saved, which LEADERLAST_PICTURES enables.
func Pictures() bool { return os.Getenv("LEADERLAST_PICTURES") != "" }

// Picture returns a screenshot of the whole page as PNG.
func (b *Browser) Picture() (png []byte) {
	b.t.Helper()
	b.call("take a picture", "Screenshot", None{}, &png)
	return png
}

// quote returns text as a JavaScript string literal.
func quote(text string) string {
	b, _ := json.Marshal(text) // cannot fail for a string
	return string(b)
}
