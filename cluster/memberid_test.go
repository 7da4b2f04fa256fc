package cluster_test

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
)

func TestMemberID(t *testing.T) {
	for id, wrong := range map[cluster.MemberID]string{
		"m1":                                   "",
		"127.0.0.1:4112":                       "",
		"[fe80::1%eth0]:4112":                  "",
		"Köln, rack 3/7":                       "",
		"b5a0e1a4-4c8e-4d56-8d3c-54b5a3b6d3f1": "",
		cluster.MemberID(strings.Repeat("n", cluster.MaxMemberID)): "",
		"": "empty",
		cluster.MemberID(strings.Repeat("n", cluster.MaxMemberID+1)): "513 bytes",
		"\xffm1":   "not UTF-8",
		"m1\n":     "byte 2 is not",
		"m\u200b1": "byte 1 is not",
	} {
		err := id.Check()
		if (err == nil) != (wrong == "") || err != nil && (!strings.Contains(err.Error(), wrong) || !errors.Is(err, fs.ErrInvalid)) {
			t.Errorf("%.20q: %v, want %q", id, err, wrong)
		}
	}
}
