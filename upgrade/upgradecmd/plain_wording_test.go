package upgradecmd

import (
	"strings"
	"testing"
)

func TestPlainStatusWording(t *testing.T) {
	type object = map[string]any
	const cause = "4.12.0 crashed 3 times after its trial on m1, which rolled back to 4.11.2"
	tests := []struct {
		name   string
		before change
		want   string
	}{
		{name: "a rollback is only an option", want: "upgrade rollback  # if needed, roll back to "},
		{
			name:   "the start of a rollback",
			before: change{Lines: []object{{"type": "run.started", "text": "rollback of 7K3F started by joe: 2 -> 1"}}},
			want:   " started rollback of 7K3F by joe: 2 -> 1\n",
		},
		{
			name: "scripts find the bake time of a member that has rolled back",
			before: change{Members: map[string]object{"m1": {
				"version": "4.11.2",
				"bake":    object{"version": "4.12.0", "crashes": 3, "alarm": cause},
			}}},
			want: "bake=4.12.0  on=m1  crashes=3",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			r := run(t, setup{script: "cluster-finished", args: []string{"upgrade", "status"},
				change: func(s *script) { s.Before = append(s.Before, test.before) }})

			text := r.text()
			if !strings.Contains(text, test.want) {
				t.Errorf("want %q in:\n%s", test.want, text)
			}
		})
	}
}
