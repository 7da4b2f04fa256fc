package sysinfo

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/kballard/go-shellquote"
)

// diskSpace is the capacity of a file system, and the part that is available to the server.
type diskSpace struct {
	Free   int64 // bytes
	Total  int64
	Inodes int64 // free inodes; -1 if the file system does not count them
	Dev    uint64
}

// lookupName returns the name of id in file, which has the format of /etc/passwd or /etc/group. If there is no entry,
// it returns id in decimal. It never queries a directory service, which might hang.
func lookupName(file string, id int) string {
	number := strconv.Itoa(id)
	text, err := os.ReadFile(file)
	if err != nil {
		return number
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(line, ":"); len(f) > 2 && f[2] == number {
			return f[0]
		}
	}
	return number
}

func UserName(id int) string  { return lookupName("/etc/passwd", id) }
func GroupName(id int) string { return lookupName("/etc/group", id) }

// CurrentUser returns the name and ID of the effective user, for use in messages.
func CurrentUser() string {
	uid := os.Geteuid()
	return fmt.Sprintf("%s (uid %d)", UserName(uid), uid)
}

// ShellLine quotes and joins words to form a shell command line.
func ShellLine(words ...string) string { return shellquote.Join(words...) }
