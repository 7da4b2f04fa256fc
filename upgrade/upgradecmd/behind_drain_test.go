package upgradecmd

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

func TestTimeoutBehindDrain(t *testing.T) {
	enginetest.InBubble(t, "it names the drained member, and both ways to end the drain", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")

		waiting := d.launch(d, "restart --timeout 1m")
		d.ends(waiting, CodeTimeout, "Repeat it after the drain of m2", "m2 has restarted", "upgrade cancel")
		if strings.Contains(waiting.text(), "other drain") {
			t.Errorf("a restart is called a drain:\n%s", waiting.text())
		}
	})
}
