package showtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

const cachingGo = `#!/bin/sh
set -e
for arg; do
	case $last in
	-o) out=$arg ;;
	-ldflags) flags=$arg ;;
	esac
	last=$arg
done
cached=${0%/*}/$(echo "$flags $last" | cksum | tr ' ' -)
if [ -e "$cached" ]; then
	mkdir -p "${out%/*}"
	exec cp "$cached" "$out"
fi
PATH=${PATH#*:} go "$@"
cp "$out" "$cached.$$"
mv "$cached.$$" "$cached"
`

// CachingPath returns the environment entry PATH for a demo, with a go command that links each binary only once. That
// command and the binaries are stored with builds.
func CachingPath(t testing.TB, builds *servertest.Builds) string {
	t.Helper()
	script := builds.File(t, "bin/go", []byte(cachingGo), 0o755)
	return "PATH=" + filepath.Dir(script) + ":" + os.Getenv("PATH")
}
