package rule

import (
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// judgePort detects that clients cannot reach the application at all, because connections are dropped or a port was
// closed. It reports nothing once any request has arrived.
func (j *Judge) judgePort(s traffic.Sample) Finding {
	if s.Reached {
		j.reached = true
	}
	if j.reached || !j.base.HasTraffic() {
		return Finding{}
	}

	// Extend the two failure streaks: of dropped connections, and of seconds with a closed port.
	j.dropped.add(j.now, failureIf(j.base.dropped(s)), limits.RareExpiry)
	j.port.add(j.now, failureIf(s.PortLost), limits.StreakExpiry)

	// Judge each streak only if the baseline has enough data for it.
	var dropFinding, portFinding Finding
	if j.base.Dropped.established() {
		dropFinding = j.dropped.judge(j.now, limits.OnsetSeconds, j.base.Dropped,
			"has failed every connection before its first request, in the TLS handshake or by a timeout,")
	}
	if j.base.Port.established() {
		portFinding = j.port.judge(j.now, limits.OnsetSeconds, j.base.Port,
			"has closed a port of the previous binary, and has had no request")
	}
	return dropFinding.Worse(portFinding)
}
