package term

import (
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"
)

// A Machine provides a command's environment, terminal and signals, so that tests can replace them.
type Machine struct {
	Getenv   func(string) string
	Terminal func(stream any) (width, height int, ok bool) // returns the size of a stream that is a terminal
	Signals  func() (c <-chan os.Signal, stop func())      // subscribes to the signals that stop a command
	HungUp   func() (c <-chan os.Signal, stop func())      // likewise to the loss of the terminal; may be nil
	Unread   func() (c <-chan os.Signal, stop func())      // likewise to the loss of the output's reader; may be nil
	Loc      *time.Location
}

// ThisMachine returns the Machine of the running process.
func ThisMachine() Machine {
	return Machine{
		Getenv:   os.Getenv,
		Terminal: terminalSize,
		Signals:  func() (<-chan os.Signal, func()) { return notify(os.Interrupt, syscall.SIGTERM) },
		HungUp:   notifyHangUp,
		Unread:   func() (<-chan os.Signal, func()) { return notify(syscall.SIGPIPE) },
		Loc:      time.Local,
	}
}

// notify returns a channel that receives sigs, and a function that unsubscribes it.
func notify(sigs ...os.Signal) (<-chan os.Signal, func()) {
	c := make(chan os.Signal, 2)
	if len(sigs) > 0 { // none would mean all
		signal.Notify(c, sigs...)
	}
	return c, func() { signal.Stop(c) }
}

// notifyHangUp subscribes to SIGHUP, unless that is ignored, as under nohup.
func notifyHangUp() (<-chan os.Signal, func()) {
	if signal.Ignored(syscall.SIGHUP) {
		return notify()
	}
	return notify(syscall.SIGHUP)
}

// terminalSize reports whether stream is a terminal, and returns its size. It never opens /dev/tty.
func terminalSize(stream any) (width, height int, ok bool) {
	f, isFile := stream.(*os.File)
	if !isFile || !term.IsTerminal(int(f.Fd())) {
		return 0, 0, false
	}
	enableEscapes(f)
	width, height, err := term.GetSize(int(f.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24, true
	}
	return width, height, true
}

// A Stream is stdout or stderr with its display capabilities.
type Stream struct {
	io.Writer
	TTY   bool
	Style Style
}

// Stream describes w. It has colors if it is a terminal, unless noColour or NO_COLOR is set.
func (m Machine) Stream(w io.Writer, noColour bool) Stream {
	_, _, tty := m.Terminal(w)
	colour := tty && !m.dumb() && !noColour && m.Getenv("NO_COLOR") == ""
	return Stream{Writer: w, TTY: tty, Style: Style{colour: colour}}
}

// dumb reports whether the terminal interprets no escape sequences.
func (m Machine) dumb() bool { return m.Getenv("TERM") == "dumb" }

// Live reports whether w supports a redrawn display, and the user has not disabled it with ACCESSIBLE.
func (m Machine) Live(w Stream) bool {
	return w.TTY && !m.dumb() && !Enabled(m.Getenv("ACCESSIBLE"))
}

// Enabled reports whether the value of a boolean environment variable means true.
func Enabled(value string) bool {
	switch strings.ToLower(value) {
	case "", "0", "false", "no":
		return false
	}
	return true
}

// Size returns the size of the terminal w, or 80 and 0 if w is not a terminal. COLUMNS overrides the width.
func (m Machine) Size(w io.Writer) (width, height int) {
	width, height, ok := m.Terminal(w)
	if !ok {
		width = 80
		height = 0
	}
	if n, err := strconv.Atoi(m.Getenv("COLUMNS")); err == nil && n >= 20 {
		width = n
	}
	return width, height
}
