// Browser starts Chromium and drives one tab of it, for package browsertest. It stops Chromium when it exits.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
)

func main() {
	d := &driver{stop: func() {}}
	if err := tooltest.Serve(d); err != nil {
		panic(err)
	}
	d.stop()
}

// A driver has the methods that browsertest calls, Launch first.
type driver struct {
	tab     context.Context
	stop    func()
	timeout time.Duration // time limit of each call

	mu      sync.Mutex
	console []string // errors and exceptions of the page
}

// Launch starts Chromium.
func (d *driver) Launch(l browsertest.Launch, _ *browsertest.None) error {
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(l.Program), chromedp.UserDataDir(l.Dir), chromedp.Env("HOME=" + l.Dir),
		chromedp.StartTimeout(l.Patience),
		chromedp.Flag("no-sandbox", os.Getuid() == 0),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.*"),
	}
	for _, flag := range []string{
		"headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking",
		"disable-component-update", "disable-sync", "hide-scrollbars",
	} {
		options = append(options, chromedp.Flag(flag, true))
	}
	if len(l.Trust) > 0 {
		options = append(options, chromedp.Flag("ignore-certificate-errors-spki-list", strings.Join(l.Trust, ",")))
	}
	process, endProcess := chromedp.NewExecAllocator(context.Background(), options...)
	tab, closeTab := chromedp.NewContext(process)
	d.tab, d.timeout, d.stop = tab, l.Patience, func() { closeTab(); endProcess() }
	if err := chromedp.Do(tab); err != nil {
		return err
	}
	go d.recordConsole()
	if l.User == "" {
		return nil
	}
	return d.answerLogins(l.User, l.Password)
}

// recordConsole collects the page's console errors. It ignores network errors, which are expected while a server
// restarts.
func (d *driver) recordConsole() {
	for m := range chromedp.Console(d.tab) {
		if m.Type == chromedp.ConsoleException || m.Type == chromedp.ConsoleError && m.Source != "network" {
			d.mu.Lock()
			d.console = append(d.console, m.Text)
			d.mu.Unlock()
		}
	}
}

// answerLogins fills in the browser's own dialog for a user and a password.
func (d *driver) answerLogins(user, password string) error {
	asked := chromedp.Events(d.tab, fetch.AuthRequired)
	paused := chromedp.Events(d.tab, fetch.RequestPaused)
	answer := &fetch.AuthChallengeResponse{
		Response: fetch.AuthChallengeResponseResponseProvideCredentials, Username: user, Password: password,
	}
	go func() {
		for e, err := range asked {
			if err != nil {
				return
			}
			chromedp.Call(d.tab, fetch.ContinueWithAuth,
				fetch.ContinueWithAuthParams{RequestID: e.RequestID, AuthChallengeResponse: answer})
		}
	}()
	go func() {
		for e, err := range paused {
			if err != nil {
				return
			}
			chromedp.Call(d.tab, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID})
		}
	}()
	yes := true
	_, err := chromedp.Call(d.tab, fetch.Enable, fetch.EnableParams{HandleAuthRequests: &yes})
	return err
}

// run runs an action in the tab, within the timeout.
func run[T any](d *driver, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(d.tab, d.timeout)
	defer cancel()
	return chromedp.Run(ctx, action)
}

// Errors returns the errors of the page so far.
func (d *driver) Errors(_ browsertest.None, lines *[]string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	*lines = slices.Clone(d.console)
	return nil
}

// Open loads a page.
func (d *driver) Open(url string, _ *browsertest.None) error {
	_, err := run(d, chromedp.Navigate(url))
	return err
}

// Evaluate runs a script, waits if it gives a promise, and returns its value as JSON.
func (d *driver) Evaluate(script string, result *[]byte) error {
	value, err := run(d, chromedp.Evaluate[any](script, chromedp.EvalAwaitPromise))
	if err != nil {
		return err
	}
	if value == nil {
		return errors.New("the script gives null or undefined")
	}
	*result, err = json.Marshal(value)
	return err
}

// Click clicks with the mouse.
func (d *driver) Click(at browsertest.Point, _ *browsertest.None) error {
	_, err := run(d, chromedp.MouseClickXY(at.X, at.Y))
	return err
}

// Choose clicks, and answers the file picker that opens.
func (d *driver) Choose(f browsertest.File, _ *browsertest.None) error {
	ctx, cancel := context.WithTimeout(d.tab, d.timeout)
	defer cancel()
	opened := chromedp.Events(ctx, page.FileChooserOpened)
	_, err := chromedp.Call(ctx, page.SetInterceptFileChooserDialog, page.SetInterceptFileChooserDialogParams{Enabled: true})
	if err = errors.Join(err, d.Click(f.At, nil)); err != nil {
		return err
	}
	for picker, err := range opened {
		if err == nil {
			_, err = chromedp.Call(ctx, dom.SetFileInputFiles,
				dom.SetFileInputFilesParams{Files: []string{f.Path}, BackendNodeID: picker.BackendNodeID})
		}
		return err
	}
	return errors.New("no file picker has opened")
}

// Drop drags a file onto the page.
func (d *driver) Drop(f browsertest.File, _ *browsertest.None) error {
	ctx, cancel := context.WithTimeout(d.tab, d.timeout)
	defer cancel()
	data := &input.DragData{Items: []*input.DragDataItem{}, Files: []string{f.Path}, DragOperationsMask: 1}
	for _, step := range []input.DispatchDragEventType{
		input.DispatchDragEventTypeDragEnter, input.DispatchDragEventTypeDragOver, input.DispatchDragEventTypeDrop,
	} {
		event := input.DispatchDragEventParams{Type: step, X: f.At.X, Y: f.At.Y, Data: data}
		if _, err := chromedp.Call(ctx, input.DispatchDragEvent, event); err != nil {
			return err
		}
	}
	return nil
}

// Press presses keys, one after the other.
func (d *driver) Press(keys string, _ *browsertest.None) error {
	_, err := run(d, chromedp.KeyEvent(keys))
	return err
}

// Resize sets the window size and the colour scheme. A width below 500 pixels emulates a phone.
func (d *driver) Resize(w browsertest.Window, _ *browsertest.None) error {
	scheme := "light"
	if w.Dark {
		scheme = "dark"
	}
	_, err := run(d, func(ctx context.Context, t *chromedp.Target) (v chromedp.Void, err error) {
		_, err = cdp.Call(ctx, t, emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{
			Width: w.Width, Height: w.Height, DeviceScaleFactor: 1, Mobile: w.Width < 500})
		if err == nil {
			_, err = cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
				Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
		}
		return v, err
	})
	return err
}

// Screenshot returns a PNG of the whole page.
func (d *driver) Screenshot(_ browsertest.None, png *[]byte) error {
	ctx, cancel := context.WithTimeout(d.tab, d.timeout)
	defer cancel()
	yes := true
	r, err := chromedp.Call(ctx, page.CaptureScreenshot, page.CaptureScreenshotParams{CaptureBeyondViewport: &yes})
	if err == nil {
		*png = r.Data
	}
	return err
}
