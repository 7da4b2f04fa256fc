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

// gradeErrors updates the level after w, the latest window, was scored.
func (j *Judge) gradeErrors(w window) {
	l := &j.level
	similar := w.Failed >= limits.MinFailures && 2*levelOf(w) >= l.suspected
	if l.suspected > 0 && j.errors.points > 0 && similar {
		j.errors.points = limits.AlarmScore
	}
	l.suspected = 0

	switch {
	case j.errors.points == 0:
		*l = errorLevel{}
	case l.percent == 0 && j.errors.points >= limits.AlarmScore:
		l.percent = levelOf(j.suspect)
	case l.percent == 0, levelOf(w) < limits.NewErrorFactor*l.percent:
		l.higher = 0
	case l.higher+1 < limits.AlarmScore:
		l.higher++
	default:
		*l = errorLevel{percent: levelOf(w)}
		j.suspect = w // the text must show the new rate
	}
}

// judgeErrors returns the finding about the error rate. Its keys include the neighbouring levels, which other members
// and later processes may measure for the same fault.
func (j *Judge) judgeErrors() Finding {
	var similar []string
	for level := 1; level < limits.NewErrorFactor*j.level.percent; level *= 2 {
		similar = append(similar, finding.ErrorsAt(level))
	}
	return j.Label(j.errors.finding(), finding.ErrorsAt(j.level.percent)).withKeys(similar)
}
