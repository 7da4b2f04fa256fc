// Command listen is built with library version 0.7.0. It reads what a later version has written, as JSON from its
// standard input, and prints each sign by which it would take the writer for an older version.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

func main() {
	var written struct {
		Binary         string
		BinaryFeatures []string
		Runs           []tracking.Run
		Report         tracking.Report
		Answer         api.PeerReport
		Journal        journal.Journal
		Plan           api.PlanReport
	}
	if err := json.NewDecoder(os.Stdin).Decode(&written); err != nil {
		log.Fatal(err)
	}

	markers := 0
	for _, feature := range features.OfBinaries() {
		if features.LibraryOf([]string{feature}) == features.LibraryVersion {
			continue
		}
		expect(slices.Contains(written.BinaryFeatures, feature), "the probe lists "+feature)
		if found, _ := (features.Binary{Path: written.Binary}).Supports(feature); found {
			markers++
		}
		if slices.Contains(features.OfMembers(), feature) {
			view := decide.View{Reports: map[string]tracking.Report{"m": written.Report}}
			expect(view.Supports("m", feature), "the report lists "+feature)
			expect(slices.Contains(written.Answer.Features, feature), "the member answers "+feature)
		}
	}
	expect(markers == 10, "the binary has the ten markers")
	expect(written.Report.Checked.Waves, "the checks allow waves")

	for _, run := range written.Runs {
		view := decide.View{Run: run}
		for _, turn := range run.Turns {
			expect(turn.Yields, "a busy member may give up its turn")
			if turn.LeaderTrial != 0 && turn.State == tracking.Prepared {
				expect(view.AwaitsLeader(turn), "the last voter waits for the leader's trial")
			}
		}
		if run.Fetch.Of != "" {
			expect(run.Fetch.Takeover == run.Takeover, "the coordinator admits downloads")
		}
	}

	saved := written.Journal
	expect(saved.KeepsCopies, "the old binary keeps data copies")
	expect(saved.Observer(saved.OldVersion) != nil, "the old binary observes a rollback")
	expect(saved.Predecessor.Passed != nil, "the old binary has checked the next upgrade")
	expect(saved.Trouble == journal.ManualInstall, "a manual installation is noticed")
	expect(written.Plan.OlderLibraries != nil, "the plan knows library versions")
}

func expect(heard bool, what string) {
	if !heard {
		fmt.Println("0.7.0 has not heard that", what)
	}
}
