package runstate_test

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// The keys are spelled out, because all library versions must agree on them.
func TestMemberKey(t *testing.T) {
	longest := strings.Repeat("n", tracking.MaxKey-len(runstate.KeyMember))
	taken := map[string]string{}
	for id, want := range map[string]string{
		"m1":             "member/m1",
		"a/b..c_d-E":     "member/a/b..c_d-E",
		longest:          "member/" + longest,
		longest + "n":    "member/" + longest[:100] + "/2746a4bef1da8e4df59f4e3a9201b9e9c67d285b7def25a982073f9258005dbb",
		"127.0.0.1:4112": "member/127.0.0.1_4112/ad058fa4f8ffe1982b23d70a4a19fa5fb1a87e0e243ee14c844109d74bf4bc26",
		"127.0.0.1;4112": "member/127.0.0.1_4112/794cb44d47d1490f67997e2a7c2d162c41aacfc9e3f33401890867e8b2c639d8",
		"127.0.0.1_4112": "member/127.0.0.1_4112",
		"[::1]:4112":     "member/___1__4112/801f1fc5fa957d8d7819eea20a06c332858efe9d6a5dca635691147171659f22",
		"Köln 1":         "member/K_ln_1/e4e3c0592d3f8099aea0134d68544debcfebb4dbf7cb4fd196b3f14e5c688d29",
	} {
		key := runstate.MemberKey(id)
		if key != want {
			t.Errorf("%q: %s, want %s", id, key, want)
		}
		if err := tracking.Check(key, nil); err != nil {
			t.Errorf("%q: %v", id, err)
		}
		if other, found := taken[key]; found {
			t.Errorf("%q and %q share %s", id, other, key)
		}
		taken[key] = id
	}
}
