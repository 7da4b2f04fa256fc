package peer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/health"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Versions asks the healthy members which binaries they run, updates v, and returns their answers by ID. It returns nil
// if members cannot be queried.
func (o *Others) Versions(ctx context.Context, v *decide.View) map[string]peerapi.Report {
	if !o.HasClient() && !o.Relayed() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	// During a run, only the members without a report in the record are asked. Between runs all are asked: nobody
	// writes reports then, and a binary may have been replaced manually.
	ask := membersWithUnknownVersion(v)

	answers := map[string]peerapi.Report{}
	for _, got := range o.reports(ctx, ask) {
		if got.err != nil {
			o.log.Debug("cannot query the version of a member", "member", got.member.ID, "error", got.err)
		}
		id := got.report.Member
		if id == "" { // no answer has come in time, so the member keeps its old report
			continue
		}

		if got.report.Stopping { // the member still answers, but is about to go down
			*v = v.WithDown(id)
		}
		v.Reports[id] = updatedReport(v.Reports[id], &got.report)
		answers[id] = got.report
	}

	noteLibraries(v, slices.Collect(maps.Values(answers)))
	return answers
}

// Libraries asks the healthy ones among the members ids for their library versions, and notes them in v. A fleet needs
// no request, because its reports in the record are always current.
func (o *Others) Libraries(ctx context.Context, v *decide.View, ids []string) {
	if v.Fleet || !o.HasClient() {
		return
	}
	ask := slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		return !m.Healthy || !slices.Contains(ids, string(m.ID))
	})
	noteLibraries(v, slices.Collect(maps.Values(o.Ask(ctx, ask))))
}

// noteLibraries stores in v the library versions of the members that have given answers. It replaces the map, which
// other views may share.
func noteLibraries(v *decide.View, answers []peerapi.Report) {
	libraries := map[string]string{}
	maps.Copy(libraries, v.Libraries)
	for i := range answers {
		if answer := &answers[i]; answer.Member != "" {
			libraries[answer.Member] = features.LibraryOf(answer.Features...)
		}
	}
	v.Libraries = libraries
}

// membersWithUnknownVersion returns the healthy members of v whose version the record does not show reliably. Reports
// in the record are up to date only during a run.
func membersWithUnknownVersion(v *decide.View) []cluster.Member {
	duringRun := decide.UnderWay(&v.Run) && v.Run.Status != tracking.Staged
	return slices.DeleteFunc(slices.Clone(v.Members), func(m cluster.Member) bool {
		versionKnown := duringRun && v.Reports[string(m.ID)].Version != ""
		return !m.Healthy || versionKnown
	})
}

// updatedReport returns report, which is from the record, with the facts that its member has just given in answer.
func updatedReport(report runstate.Report, answer *peerapi.Report) runstate.Report {
	if report.Boot != answer.Boot {
		report.Keeps = nil // an earlier process reported that, perhaps on a machine that was replaced
	}

	report.Boot = answer.Boot
	report.Version = answer.Version
	report.Program = answer.Program
	report.Platform = answer.Platform
	report.Zone = answer.Zone
	report.Previous = answer.Previous
	report.Revoked = answer.Revoked
	report.Features = answer.Features
	report.FeaturesOf = answer.Boot
	report.ProgramPath = answer.ProgramPath
	if answer.NoWayBack {
		report.NoWayBack = answer.Boot
	}
	return report
}

// Unready returns the IDs of the healthy members whose Ready hook fails. A hook that is merely slow does not count.
// answers holds the other members' reports, as returned by Versions, and own checks this member.
func (o *Others) Unready(ctx context.Context, v decide.View, answers map[string]peerapi.Report,
	own *health.Monitor) (ids []string) {
	pausedBetweenTurns := decide.Paused(&v.Run) && len(v.Run.Turns) == 0
	if v.Run.Status == tracking.Staged || pausedBetweenTurns { // the run is idle
		answers = o.askEveryHealthyMember(ctx, v)
	} else if decide.UnderWay(&v.Run) {
		return nil // a run that makes progress tracks readiness itself
	}

	if own.Failing(ctx) {
		ids = append(ids, o.self)
	}
	for id, a := range answers {
		if a.Trouble != "" && !a.ReadyTimedOut {
			ids = append(ids, id)
		}
	}
	return ids
}

// askEveryHealthyMember returns the answers of all healthy members, by ID. It hides the run from Versions, which may
// otherwise omit the members that have a report in the record.
func (o *Others) askEveryHealthyMember(ctx context.Context, v decide.View) map[string]peerapi.Report {
	v.Run.Status = tracking.None
	v.Reports = maps.Clone(v.Reports)
	return o.Versions(ctx, &v)
}
