package term

import (
	"os"

	"golang.org/x/sys/windows"
)

// enableEscapes makes the console f interpret escape sequences. A console without that support prints them literally.
func enableEscapes(f *os.File) {
	var mode uint32
	handle := windows.Handle(f.Fd())
	if windows.GetConsoleMode(handle, &mode) == nil {
		_ = windows.SetConsoleMode(handle, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
	}
}
