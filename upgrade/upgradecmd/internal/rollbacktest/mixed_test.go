package rollbacktest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// cancelInLeadersTrial leaves m1 on 1.0.0, under an upgraded leader.
func (s *scene) cancelInLeadersTrial() {
	s.t.Helper()
	s.want(0, "stage "+s.release("1.1.0"))
	s.want(0, "start")
	for s.cluster.Leader() == "m1" {
		s.after(time.Second)
	}
	s.after(2 * time.Second)
	s.cancelHalfway()
}

// cancelBeforeTheLeader leaves m1 on 1.0.0, as the leader of two upgraded members.
func (s *scene) cancelBeforeTheLeader() {
	s.t.Helper()
	s.want(0, "stage "+s.release("1.1.0"))
	s.want(0, "start --pause-after 2")
	s.after(3 * time.Minute)
	s.cancelHalfway()
}

func (s *scene) cancelHalfway() {
	s.t.Helper()
	s.run("cancel")
	s.after(10 * time.Second)
	s.wantVersions("1.0.0 1.1.0 1.1.0")
}

// elect moves leadership, as an election would.
func (s *scene) elect(id string) { s.cluster.Sim.Lead(cluster.MemberID(id)) }

func TestUpgradedLeaderIsWatchedWhileVersionsDiffer(t *testing.T) {
	for name, meanwhile := range map[string]func(*scene){
		"at once":       func(*scene) {},
		"after an hour": func(s *scene) { s.after(time.Hour) },
		"after reboots": func(s *scene) {
			s.reboot("m2")
			s.reboot("m3")
		},
		"after a staging": func(s *scene) {
			s.want(0, "stage "+s.release("1.2.0"))
			s.want(0, "unstage")
			s.reboot("m2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, onlyRaft, enginetest.App{}, func(s *scene) {
				s.behave(leaderWrites("1.1.0"))
				s.after(time.Minute)
				s.cancelBeforeTheLeader()
				meanwhile(s)

				s.elect("m2")
				s.after(time.Minute)
				if got := s.cluster.Leader(); got != "m1" {
					s.t.Errorf("%s still leads", got)
				}
				s.want(alarm, "status --exit-code", "as the leader")
				s.follow("rollback", "")
				s.wantHealthy("1.0.0")
			})
		})
	}
}

func TestGoodUpgradedLeaderKeepsLeading(t *testing.T) {
	play(t, onlyRaft, summed, func(s *scene) {
		s.behave(leaderWrites(""))
		s.after(time.Minute)
		s.cancelBeforeTheLeader()
		s.reboot("m2")

		// By now the clients have changed, which an old baseline must not hold against the leader.
		s.behave(both(removes("/report"), leaderWrites("")))
		s.after(15 * time.Minute)
		s.run("resume")
		s.elect("m2")
		s.after(5 * time.Minute)
		if got := s.cluster.Leader(); got != "m2" {
			s.t.Errorf("%s leads", got)
		}
		s.want(0, "status --exit-code")
	})
}

func TestRestartedOldVoterReportsItsDamage(t *testing.T) {
	for name, leave := range map[string]func(*scene){
		"after a transfer": (*scene).cancelInLeadersTrial,
		"after an election": func(s *scene) {
			s.cancelBeforeTheLeader()
			s.elect("m2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := new(newKind)
			play(t, onlyRaft, k.app(enginetest.App{}), func(s *scene) {
				leave(s)
				s.reboot("m1")
				k.write(s)
				s.want(alarm, "status --exit-code", "severity=critical", "rejected log entry")

				s.follow("FILE", "1.1.0")
				s.wantHealthy("1.1.0")
				if slices.Contains(s.advice(), "rollback") {
					s.t.Error("the status suggests the version that has lost writes")
				}
			})
		})
	}
}

func TestDamagedMemberGivesUpLeadership(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(enginetest.App{}), func(s *scene) {
		s.cancelInLeadersTrial()
		k.write(s)

		for _, restarts := range []bool{false, false, true} {
			if restarts {
				s.reboot("m1")
			}
			s.elect("m1")
			s.after(10 * time.Second)
			if s.cluster.Leader() == "m1" {
				s.t.Fatalf("m1 still leads; restarted: %v", restarts)
			}
		}
	})
}

func TestDamagedMemberTriesOncePerTerm(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(enginetest.App{}), func(s *scene) {
		s.cancelInLeadersTrial()
		k.write(s)

		s.cluster.With("m1", func(r *enginetest.Replica) { r.Wedged = true })
		s.elect("m1")
		s.after(time.Minute)
		s.cluster.With("m1", func(r *enginetest.Replica) { r.Wedged = false })
		s.after(time.Minute)
		if s.cluster.Leader() != "m1" {
			s.t.Error("m1 has tried again in the same term")
		}
	})
}

func TestDamagedMemberDoesNotYieldToAFailedLeader(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(enginetest.App{}), func(s *scene) {
		s.behave(leaderWrites("1.1.0"))
		s.after(time.Minute)
		s.cancelBeforeTheLeader()
		s.elect("m2")
		k.write(s)
		s.after(time.Minute)
		s.want(alarm, "status --exit-code", "as the leader", "rejected log entry")

		s.elect("m1")
		s.after(time.Minute)
		if leaders := s.cluster.Leaders(); !strings.HasSuffix(leaders, "m1") {
			s.t.Errorf("the leaders were %s", leaders)
		}
	})
}
