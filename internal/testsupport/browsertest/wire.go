package browsertest

// The types in this file are what this package sends to the program internal/testsupport/testtools/browser.

// A Launch says which Chromium to start, and how.
type Launch struct {
	Config
	Program string
	Dir     string // for all that it writes
}

// A Point is a place in the window, in CSS pixels.
type Point struct{ X, Y float64 }

// A File is one that is given to the page at a place.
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
