package decide

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestFleetModel(t *testing.T) {
	type b = fleetBudgets
	for _, c := range []struct {
		fleetConfig
		size int
	}{
		{fleetConfig{members: 3, min: 2}, small},
		{fleetConfig{members: 1, budget: b{join: 1, crash: 1}}, middle},
		{fleetConfig{members: 2, budget: b{freeze: 1}}, small},
		{fleetConfig{members: 2, fixed: true, budget: b{freeze: 1}}, small},
		{fleetConfig{members: 2, min: 1, budget: b{join: 1}}, small},
		{fleetConfig{members: 3, min: 1, budget: b{goodbye: 1}}, small},
		{fleetConfig{members: 2, min: 1, budget: b{goodbye: 1, unhealthy: 1}}, small},
		{fleetConfig{members: 3, min: 1, budget: b{slow: 1}}, small},
		{fleetConfig{members: 3, min: 1, budget: b{unready: 1}}, small},
		{fleetConfig{members: 3, min: 2, budget: b{unready: 1}}, small},
		{fleetConfig{members: 3, min: 1, budget: b{lose: 1}}, small},
		{fleetConfig{members: 3, min: 2, budget: b{unhealthy: 1, retry: 1}}, small},
		{fleetConfig{members: 3, min: 2, late: 2, budget: b{freeze: 1, goodbye: 1}}, small},
		{fleetConfig{members: 2, min: 1, budget: b{migrate: 1, back: 1}}, small},
		{fleetConfig{members: 2, min: 1, checked: true, budget: b{migrate: 1, crash: 1, declare: 1, commit: 1}}, middle},
		{fleetConfig{members: 2, min: 1, checked: true, budget: b{migrate: 1, freeze: 1, cancel: 1}}, middle},
		{fleetConfig{members: 2, min: 1, checked: true, budget: b{commit: 1, join: 1, back: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{migrate: 1, crash: 1, declare: 1}}, slow},
		{fleetConfig{members: 3, min: 1, budget: b{freeze: 1}}, middle},
		{fleetConfig{members: 3, min: 2, budget: b{freeze: 1}}, middle},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{crash: 1, retry: 1}}, slow},
		{fleetConfig{members: 2, min: 1, budget: b{join: 1, goodbye: 1}}, middle},
		{fleetConfig{members: 5, min: 1, late: 4}, middle},
		{fleetConfig{members: 3, min: 2, late: 1, budget: b{back: 1, slow: 1}}, middle},
		{fleetConfig{members: 3, min: 1, late: 2, budget: b{crash: 1, unhealthy: 1, lose: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{freeze: 1, cancel: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{freeze: 1, back: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{freeze: 1, lose: 1}}, slow},
		{fleetConfig{members: 3, min: 2, checked: true, budget: b{freeze: 1, goodbye: 1}}, slow},
		{fleetConfig{members: 3, min: 2, checked: true, budget: b{crash: 1, slow: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, fixed: true, budget: b{crash: 1}}, slow},
		{fleetConfig{members: 2, min: 1, budget: b{join: 1, freeze: 1}}, slow},
		{fleetConfig{members: 4, min: 2, checked: true, budget: b{freeze: 1}}, slow},
		{fleetConfig{members: 3, min: 1, late: 2, budget: b{back: 1, freeze: 1}}, slow},
		{fleetConfig{members: 3, min: 1, checked: true, budget: b{crash: 1, freeze: 1}}, large},
		{fleetConfig{members: 3, min: 2, checked: true, budget: b{join: 1, crash: 1, retry: 1}}, large},
		// Adding slow violates F2. A new binary may send heartbeats without having written a report by the time its run
		// has failed and the next run has skipped it. The previous binary's report then makes it count as serving.
		{fleetConfig{members: 3, min: 2, checked: true, budget: b{freeze: 1, unhealthy: 1, retry: 1}}, large},
		{fleetConfig{members: 5, min: 2, late: 4, budget: b{freeze: 1}}, large},
	} {
		if !searched(t, c.size) {
			continue
		}
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			v := newFleetModel(c.fleetConfig).explore()
			t.Logf("model: %v: %d states, %d steps, %v", c.fleetConfig, v.states, v.edges, time.Since(began).Round(time.Millisecond))
			if v.broken != "" {
				t.Error(v)
			}
		})
	}
}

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
	budgets := regexp.MustCompile(`\w+:[1-9]`).FindAllString(fmt.Sprintf("%+v", c.budget), -1)
	return strings.Join(append([]string{s}, budgets...), ", ")
}
