package httpapi

import (
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

func TestWhoLooksSeesNeitherPathNorOutputOfAMember(t *testing.T) {
	s := api.Status{Members: []api.StatusMember{{ID: "m1", ProgramPath: "/opt/provd/provd", Output: []string{"password=secret"}}}}
	if m := statusFor(s).Members[0]; m.ProgramPath != "" || m.Output != nil || m.ID != "m1" {
		t.Errorf("who may only look is told %+v", m)
	}
	if m := s.Members[0]; m.ProgramPath == "" || m.Output == nil {
		t.Errorf("the status of those who may run upgrades was changed: %+v", m)
	}
}
