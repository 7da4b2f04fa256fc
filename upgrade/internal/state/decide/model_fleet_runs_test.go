package decide

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Every invariant of model_fleet_test.go holds in each of these configurations.
func TestFleetModel(t *testing.T) {
	tiertest.Slow(t)
	for _, c := range []fleetConfig{
		// No fault, or a few of them.
		{size: small, members: 3, min: 2},
		{size: middle, members: 1, budget: fleetBudgets{join: 1, crash: 1}},
		{size: small, members: 2, budget: fleetBudgets{freeze: 1}},
		{size: small, members: 2, fixed: true, budget: fleetBudgets{freeze: 1}},
		{size: small, members: 2, min: 1, budget: fleetBudgets{join: 1}},
		{size: small, members: 3, min: 1, budget: fleetBudgets{goodbye: 1}},
		{size: small, members: 2, min: 1, budget: fleetBudgets{goodbye: 1, unhealthy: 1}},
		{size: small, members: 3, min: 1, budget: fleetBudgets{slow: 1}},
		{size: small, members: 3, min: 1, budget: fleetBudgets{unready: 1}},
		{size: small, members: 3, min: 2, budget: fleetBudgets{unready: 1}},
		{size: small, members: 3, min: 1, budget: fleetBudgets{lose: 1}},
		{size: small, members: 3, min: 2, budget: fleetBudgets{unhealthy: 1, retry: 1}},
		{size: small, members: 3, min: 2, late: 2, budget: fleetBudgets{freeze: 1, goodbye: 1}},

		// A migration or a commit sets a minimum version.
		{size: small, members: 2, min: 1, budget: fleetBudgets{migrate: 1, back: 1}},
		{
			size:    middle,
			members: 2,
			min:     1,
			checked: true,
			budget:  fleetBudgets{migrate: 1, crash: 1, declare: 1, commit: 1},
		},
		{size: middle, members: 2, min: 1, checked: true, budget: fleetBudgets{migrate: 1, freeze: 1, cancel: 1}},
		{size: slow, members: 2, min: 1, checked: true, budget: fleetBudgets{commit: 1, join: 1, back: 1}},
		{size: slow, members: 3, min: 1, checked: true, budget: fleetBudgets{migrate: 1, crash: 1, declare: 1}},

		// Larger combinations of faults, late members and requests of operators.
		{size: middle, members: 3, min: 1, budget: fleetBudgets{freeze: 1}},
		{size: middle, members: 3, min: 2, budget: fleetBudgets{freeze: 1}},
		{size: slow, members: 3, min: 1, checked: true, budget: fleetBudgets{crash: 1, retry: 1}},
		{size: middle, members: 2, min: 1, budget: fleetBudgets{join: 1, goodbye: 1}},
		{size: middle, members: 5, min: 1, late: 4},
		{size: middle, members: 3, min: 2, late: 1, budget: fleetBudgets{back: 1, slow: 1}},
		{size: slow, members: 3, min: 1, late: 2, budget: fleetBudgets{crash: 1, unhealthy: 1, lose: 1}},
		{size: slow, members: 3, min: 1, checked: true, budget: fleetBudgets{freeze: 1, cancel: 1}},
		{size: slow, members: 3, min: 1, checked: true, budget: fleetBudgets{freeze: 1, back: 1}},
		{size: slow, members: 3, min: 1, checked: true, budget: fleetBudgets{freeze: 1, lose: 1}},
		{size: slow, members: 3, min: 2, checked: true, budget: fleetBudgets{freeze: 1, goodbye: 1}},
		{size: slow, members: 3, min: 2, checked: true, budget: fleetBudgets{crash: 1, slow: 1}},
		{size: slow, members: 3, min: 1, checked: true, fixed: true, budget: fleetBudgets{crash: 1}},
		{size: slow, members: 2, min: 1, budget: fleetBudgets{join: 1, freeze: 1}},
		{size: slow, members: 4, min: 2, checked: true, budget: fleetBudgets{freeze: 1}},
		{size: slow, members: 3, min: 1, late: 2, budget: fleetBudgets{back: 1, freeze: 1}},
		{size: large, members: 3, min: 1, checked: true, budget: fleetBudgets{crash: 1, freeze: 1}},
		{size: large, members: 3, min: 2, checked: true, budget: fleetBudgets{join: 1, crash: 1, retry: 1}},

		// Adding slow violates F2. A new binary may send heartbeats without having written a report by the time its run
		// has failed and the next run has skipped it. The previous binary's report then makes it count as serving.
		{size: large, members: 3, min: 2, checked: true, budget: fleetBudgets{freeze: 1, unhealthy: 1, retry: 1}},
		{size: large, members: 5, min: 2, late: 4, budget: fleetBudgets{freeze: 1}},
	} {
		if !searched(t, c.size) {
			continue
		}

		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()

			began := time.Now()
			v := newFleetModel(c).explore()
			took := time.Since(began).Round(time.Millisecond)
			t.Logf("model: %v: %d states, %d steps, %v", c, v.states, v.edges, took)

			if v.broken != "" {
				t.Errorf("want no violation, got %v", v)
			}
		})
	}
}

// String returns the name of the subtest.
func (c fleetConfig) String() string {
	s := fmt.Sprintf("%d members, %d must serve", c.members, c.min)
	if c.late > 0 {
		s += fmt.Sprintf(", %d late", c.late)
	}
	if c.fixed {
		s += ", fixed leadership"
	}
	if c.checked {
		s += ", checked"
	}

	// List the budgets that are not zero.
	budgets := regexp.MustCompile(`\w+:[1-9]`).FindAllString(fmt.Sprintf("%+v", c.budget), -1)
	return strings.Join(append([]string{s}, budgets...), ", ")
}
