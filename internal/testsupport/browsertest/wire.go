package browsertest

// This file defines the messages sent to the command internal/testsupport/testtools/browser.

// A Launch specifies which Chromium to start, and how.
type Launch struct {
	Config
	Program string
	Dir     string // Chromium's home and profile directory
}

// A Point is a place in the window, in CSS pixels.
type Point struct{ X, Y float64 }

// A File is a file to upload, with the position at which to click or drop it.
type File struct {
	Path string
	At   Point
}

// A Window is the size and the colour scheme in which a page is shown.
type Window struct {
	Width, Height int64
	Dark          bool
}

// None stands for the argument or the reply of a call that has none.
type None struct{}
