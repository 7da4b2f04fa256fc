package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each link is refused or replaced. TestNoWriteFollowsALink in internal/durable covers the files that this list lacks.
func TestPlantedLinks(t *testing.T) {
	t.Parallel()
	for _, name := range []string{".app.old.PID", "app-upgrades/record.json", "app-upgrades/record.json.lock"} {
		t.Run(name, func(t *testing.T) {
			s := install(t, "HAND_OVER="+both)
			victim := filepath.Join(s.Root, "victims", "file")
			s.WriteFile(victim, []byte("kept"), 0o644)
			if strings.HasSuffix(name, "PID") {
				s.startAfter("true")
				s.Must(os.Symlink(victim, s.Path(strings.Replace(name, "PID", fmt.Sprint(s.Serves(previous)), 1))))
				s.Run("--yes RELEASE", 0)
			} else {
				s.Must(os.Mkdir(s.Path("app-upgrades"), 0o700))
				s.Must(os.Symlink(victim+strings.TrimPrefix(name, "app-upgrades/record.json"), s.Path(name)))
				s.Expect(s.Command(s.Path("app")))(1)
			}
			text, _ := os.ReadFile(victim)
			if all, _ := os.ReadDir(filepath.Dir(victim)); string(text) != "kept" || len(all) != 1 {
				t.Errorf("the target has %q, beside %v", text, all)
			}
		})
	}
}
