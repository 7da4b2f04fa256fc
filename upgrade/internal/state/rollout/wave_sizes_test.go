package rollout

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

func TestValidate(t *testing.T) {
	for names, r := range map[string]tracking.Rollout{
		`waves: "0"`:         {Waves: "1,0"},
		`waves: "101%"`:      {Waves: "1,101%"},
		`waves: ""`:          {Waves: "1,,5"},
		`waves: " "`:         {Waves: " "},
		`waves: "2.5%"`:      {Waves: "1,2.5%"},
		`waves: "-1"`:        {Waves: "-1"},
		`waves: "1 5%"`:      {Waves: "1 5%"},
		`waves: "4294967297`: {Waves: "4294967297"},
		`waves: "\x1b[2J"`:   {Waves: "\x1b[2J"},
		"waves: 21 sizes":    {Waves: strings.Repeat("1,", 20) + "1"},
		`max-down: "0"`:      {MaxDown: "0"},
		`max-down: "1,2"`:    {MaxDown: "1,2"},
		"max-failures: 201":  {MaxFailures: MaxFailures + 1},
	} {
		if err := Validate(r); err == nil || !strings.Contains(err.Error(), names) {
			t.Errorf("%+v: got %v, want a refusal with %s", r, err, names)
		}
	}
	for _, r := range []tracking.Rollout{{}, {Waves: " 1, 5 %,100%\n", MaxDown: "10 %", MaxFailures: MaxFailures}, {MaxFailures: -1}} {
		if err := Validate(r); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

func TestResolve(t *testing.T) {
	defaults := tracking.Rollout{Waves: "1,10%", ByZone: true, MaxDown: "5", MaxFailures: 2}
	for given, want := range map[tracking.Rollout]string{
		{}:                                 "--waves 1,10% --by-zone --max-down 5 --max-failures 2",
		{Waves: " 02, 50 %"}:               "--waves 2,50% --by-zone --max-down 5 --max-failures 2",
		{MaxDown: "100%", MaxFailures: -1}: "--waves 1,10% --by-zone --max-down 100%",
	} {
		if got := Flags(Resolve(given, defaults)); got != want {
			t.Errorf("%+v: got %q, want %q", given, got, want)
		}
	}
	if got := Resolve(tracking.Rollout{MaxFailures: -1}, tracking.Rollout{}); got != (tracking.Rollout{}) {
		t.Errorf("no failures, and no defaults: got %+v, want the zero value", got)
	}
}

// A retry and an automatic rollback inherit the limits of their run, including those of a newer release.
func TestResolveKeepsUnknownLimits(t *testing.T) {
	recorded := tracking.Rollout{Waves: "1,10%", Extra: `{"future":1}`}
	for _, got := range []tracking.Rollout{
		Resolve(tracking.Rollout{Waves: "1,10%"}, recorded),
		Resolve(recorded, tracking.Rollout{Waves: "2"}),
	} {
		if got != recorded {
			t.Errorf("got %+v, want %+v", got, recorded)
		}
	}
}

func TestSharesOfWavesRoundUpAndOfLimitsDown(t *testing.T) {
	var sizes []int
	for number := 1; number <= 4; number++ {
		sizes = append(sizes, Size(tracking.Rollout{Waves: "1,5%,25%"}, number, 30))
	}
	if want := []int{1, 2, 8, 8}; !slices.Equal(sizes, want) {
		t.Errorf("got the sizes %v, want %v", sizes, want)
	}
	if got := Size(tracking.Rollout{Waves: "1,half"}, 2, 30); got != 1 {
		t.Errorf("a size of a later version counts as %d, want 1", got)
	}
	for limit, want := range map[string]int{"": math.MaxInt, "25%": 7, "1%": 1, "4": 4, "some": 1} {
		if got := MaxDown(tracking.Rollout{MaxDown: limit}, 30); got != want {
			t.Errorf("max-down %q of 30: got %d, want %d", limit, got, want)
		}
	}
}
