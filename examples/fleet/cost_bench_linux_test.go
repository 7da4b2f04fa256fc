package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

// BenchmarkCost counts what real servers with the default heartbeat ask of a real PostgreSQL: at rest for each member
// and second, and beyond that for each member while a release is staged and rolled, without and with a "status
// --watch". A fleet of 100 should cost each member no more than 1.5 times what one of 10 does. It takes many minutes:
//
//	go -C examples/fleet test -run '^$' -bench Cost -benchtime 1x -timeout 1h
func BenchmarkCost(b *testing.B) {
	for _, watched := range []bool{false, true} {
		for _, n := range []int{10, 100} {
			b.Run(fmt.Sprintf("watched=%v/members=%d", watched, n), func(b *testing.B) {
				if b.N > 1 {
					b.Skip("one pass counts all: use -benchtime 1x")
				}
				pg := ownPostgres(b)
				meter, addr := startMeter(b, pg.Addr())
				settings := quick
				settings.Heartbeat, settings.Unwatched = 0, true
				c := &cost{b: b, meter: meter, fleet: newFleet(b, strings.Replace(pg.URL(), pg.Addr(), addr, 1), settings).grow(n)}
				if c.rest(); watched {
					defer c.watch()()
				}
				c.upgrade(v1)
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

// A cost measures one fleet.
type cost struct {
	*fleet
	b     *testing.B
	meter *meter
	idle  usage // per second
}

// A usage is the average database load of one member.
type usage struct{ statements, pings, bytes, seconds float64 }

func (c *cost) measure(do func()) usage {
	m, n := c.meter, float64(len(c.members))
	statements, pings, bytes, begin := m.statements.Load(), m.pings.Load(), m.bytes.Load(), time.Now()
	do()
	return usage{float64(m.statements.Load()-statements) / n, float64(m.pings.Load()-pings) / n, float64(m.bytes.Load()-bytes) / n,
		time.Since(begin).Seconds()}
}

// rest measures the idle fleet, once the last member has joined.
func (c *cost) rest() {
	time.Sleep(5 * time.Second)
	u := c.measure(func() { time.Sleep(25 * time.Second) })
	c.idle = usage{u.statements / u.seconds, u.pings / u.seconds, u.bytes / u.seconds, 1}
	c.b.ReportMetric(c.idle.statements, "idle-stmts/member/s")
	c.b.ReportMetric(c.idle.pings, "idle-pings/member/s")
	c.b.ReportMetric(c.idle.bytes, "idle-B/member/s")
}

// beyondIdle reports the load that do adds to the idle load. That includes the following seconds, in which the other
// members learn of its end.
func (c *cost) beyondIdle(name string, do func()) {
	u := c.measure(func() { do(); time.Sleep(5 * time.Second) })
	c.b.ReportMetric(u.statements-c.idle.statements*u.seconds, name+"-stmts/member")
	c.b.ReportMetric((u.bytes-c.idle.bytes*u.seconds)/1000, name+"-KB/member")
	c.b.ReportMetric(u.seconds, name+"-s")
}

// upgrade stages a version and rolls it out. It follows the progress without querying the database.
func (c *cost) upgrade(version string) {
	ctx, operator := c.b.Context(), c.members[0]
	c.beyondIdle("stage", func() {
		if out, err := operator.command(ctx, "stage", builds.Archive(c.b, version)).CombinedOutput(); err != nil {
			c.b.Fatalf("stage: %v\n%s", err, out)
		}
	})
	c.beyondIdle("roll", func() {
		operator.do("start")
		for _, m := range c.members {
			check(c.b, await(ctx, 30*time.Minute, func() error { return want(m.starts(version) > 0, "%s has had no turn", m.ID) }))
		}
	})
	operator.ends("finished")
	operator.awaitStatus("all have settled", func(s upgrade.Status) bool { return s.Versions[version] == len(c.members) })
}

// watch keeps a "status --watch" running, and restarts it after each run.
func (c *cost) watch() (stop func()) {
	ctx, cancel := context.WithCancel(c.b.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			c.members[1].command(ctx, "status", "--watch").Run()
		}
	}()
	return func() { cancel(); <-ended }
}
