package rule

import (
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// An errorLevel grades a raised error rate, so that an operator who accepts it does not accept a much higher one. It
// changes seldom, because every change is another finding.
type errorLevel struct {
	percent int // a power of two; 0 until the score has raised the alarm
	higher  int // consecutive windows with limits.NewErrorFactor times that rate

	suspected int // the level that the previous binary is known to have had; see Judge.Suspect
}

// levelOf returns the greatest power of two that is at most the error rate of w in percent, and at least 1.
func levelOf(w window) int {
	level := 1
	for int64(2*level)*w.Ended() <= 100*w.Failed {
		level *= 2
	}
	return level
}

// gradeErrors updates j.level, the coarse error rate that a finding names, after w, the latest window, was scored. It
// also raises the error score to the alarm if w confirms a known fault of the previous binary.
func (j *Judge) gradeErrors(w window) {
	j.alarmIfKnownFault(w)

	switch {
	case j.errors.points == 0:
		j.level = errorLevel{}
	case j.level.percent != 0:
		j.raiseErrorLevel(w)
	case j.errors.points >= limits.AlarmScore:
		// The score raises the alarm, so set the first level from all windows since the score was last zero.
		j.level.percent = levelOf(j.suspect)
	}
}

// alarmIfKnownFault raises a nonzero error score to the alarm if the previous binary is known to have had a raised
// error rate, and the window w has a similar rate. Only the first window gets this shortcut.
func (j *Judge) alarmIfKnownFault(w window) {
	known := j.level.suspected
	j.level.suspected = 0

	similar := w.Failed >= limits.MinFailures && 2*levelOf(w) >= known
	if known > 0 && similar && j.errors.points > 0 {
		j.errors.points = limits.AlarmScore
	}
}

// raiseErrorLevel raises j.level once enough consecutive windows, ending with w, have had a much higher rate.
func (j *Judge) raiseErrorLevel(w window) {
	level := &j.level
	if levelOf(w) < limits.NewErrorFactor*level.percent {
		level.higher = 0
		return
	}

	level.higher++
	if level.higher >= limits.AlarmScore {
		*level = errorLevel{percent: levelOf(w)}
		j.suspect = w // the text must show the new rate
	}
}

// judgeErrors returns the finding about the error rate.
func (j *Judge) judgeErrors() Finding {
	found := j.Label(j.errors.finding(), finding.ErrorsAt(j.level.percent))

	// Include the neighbouring levels, which other members and later processes may measure for the same fault.
	var similar []string
	for level := 1; level < limits.NewErrorFactor*j.level.percent; level *= 2 {
		similar = append(similar, finding.ErrorsAt(level))
	}
	return found.withKeys(similar)
}
