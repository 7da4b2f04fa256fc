package journal

import (
	"strings"
	"testing"
)

// The sum of a server's arguments is salted, and does not contain them.
func TestSumArgs(t *testing.T) {
	args := []string{"kvd", "serve", "--password", "secret"}

	sum := SumArgs(args)

	if strings.Contains(sum, "secret") {
		t.Errorf("SumArgs = %q, want it not to contain the password", sum)
	}
	if again := SumArgs(args); again == sum {
		t.Errorf("SumArgs = %q twice, want a new salt for each call", sum)
	}
}

// A server is recognized by exactly its arguments.
func TestServerIsRecognizedByItsArguments(t *testing.T) {
	server := []string{"kvd", "serve", "--password", "secret"}
	withSum := &Guard{ArgsSum: SumArgs(server)}

	tests := map[string]struct {
		guard *Guard
		args  []string
		want  bool
	}{
		"same arguments":   {guard: withSum, args: server, want: true},
		"no arguments":     {guard: withSum, args: nil, want: false},
		"fewer arguments":  {guard: withSum, args: server[:3], want: false},
		"joined arguments": {guard: withSum, args: []string{"kvd", "serve", "--passwordsecret"}, want: false},
		"split argument":   {guard: withSum, args: []string{"kvd", "serve", "--password", "secre", "t"}, want: false},

		"no sum":   {guard: &Guard{}, args: server, want: false},
		"no guard": {guard: nil, args: server, want: false},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := tt.guard.OfServer(tt.args); got != tt.want {
				t.Errorf("OfServer(%q) = %v, want %v", tt.args, got, tt.want)
			}
		})
	}
}
