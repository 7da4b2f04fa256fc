package limits

import "time"

// The baseline: the traffic of the previous binary, with which the new one is compared.
const (
	BaselineSeconds  = 600     // a route's profile describes about this many of its last seconds with requests or open streams
	MaxIdleSeconds   = 3600    // how long after its last request a binary still counts as having traffic
	MinGoodSeconds   = 5       // successful seconds that make a route established
	AlreadyFailing   = 2       // failed seconds in a row from which a route counts as failing before the restart
	BusyShare        = 1.0 / 5 // the share of all successes from which a set of routes counts as busy
	MaxWarmUpSeconds = 100     // later failures are not part of a start
	WarmUpFactor     = 3       // the new binary may take this many times as long to warm up
)

// Total failures, which can cause a rollback. A streak is a time in which a route has requests, but no success.
const (
	MinStreakSeconds   = 15   // the length from which a streak counts
	MinFailedSeconds   = 5    // how many of those seconds must have had requests
	HangFactor         = 2    // if requests hang, the streak must last longer by this multiple of the slowest earlier response
	OnsetSeconds       = 10   // how long after the first request a streak may begin, and still be blamed on the release
	MaxChance          = 1e-6 // bounds the probability that the previous binary would have had as many failed seconds in a row
	MinRejectingRoutes = 2    // routes needed for a total failure by rejections, since one may have been removed on purpose
	MinFailures        = 3    // failed requests without any success that raise the alarm; in a standalone trial, one does
	MinSubscribers     = 3    // open streams that a route needs before failed reconnections raise the alarm

	RecoverySeconds = 2 * MinStreakSeconds // how long a degraded binary stays in doubt, since one success proves no recovery
	LockoutSeconds  = 2 * MinStreakSeconds // silence after which subscribers that failed to reconnect have given up

	// Seconds without a request after which an inconclusive streak is discarded. RareExpiry is for routes that are not
	// established, whose next request may be days away.
	StreakExpiry, RareExpiry = 600, 60

	// LastingSeconds is how long a stream must stay open to count as a success while others are aborted. It is also how
	// long an abort is remembered.
	LastingSeconds = 10
)

// A hand-over, in which the old process can take the clients back. A try is the time between two such rounds.
const (
	SuspicionRequests = 3                      // failed or overdue requests without a success that end a try
	ReliableErrors    = 0.05                   // the share of the route's requests that may have failed before
	MinOverdueRequest = 250 * time.Millisecond // a request is overdue after HangFactor times the slowest, or after this

	// AsideSeconds is the wait between two tries, in which a warm-up or a short outage may end.
	AsideSeconds = MinStreakSeconds

	// MinTrialLeft is the time that a trial must have left for a wait, so that a verdict can follow without the standby.
	MinTrialLeft = 2 * MinStreakSeconds * time.Second

	// A Ready hook that calls its own port reaches the old process while the binary is aside. It may pass for that
	// reason, so a second relapse lasts RelapseWait, and each further one LongRelapseWait. It may also fail for that
	// reason, so it gets a call with the clients after each RelapseWait.
	RelapseWait, LongRelapseWait = AsideSeconds * time.Second, time.Minute
)

// Health paths. One is judged if the previous binary has answered it with 2xx in MinHealthChecks seconds, and with
// nothing else in the last BaselineSeconds of them.
const (
	MinHealthChecks = 3
	MaxHealthGap    = 90 // seconds between two checks; a path with longer gaps has no load balancer
)

// Error rate and latency, which only raise the alarm. They are measured in windows.
const (
	WindowSeconds, WindowRequests = 5, 60 // a window has at least both

	// A bad measurement adds one point to a score, up to MaxScore, and a good one removes ScoreRelief. Only a lasting
	// regression thus reaches AlarmScore.
	AlarmScore, MaxScore, ScoreRelief = 8, 12, 2

	// An error rate of requests or log entries is bad above ErrorFactor times the baseline's, plus ErrorMargin.
	ErrorFactor, ErrorMargin = 2, 0.01

	// An error rate is another finding once it lasts at NewErrorFactor times its level, a power of two in percent.
	NewErrorFactor = 4

	// A latency is bad above LatencyFactor times the baseline's. A single route must also be slower by MinSlowdown, and
	// by LatencyDeviations standard deviations of the logarithm, because its responses may be either quick or slow.
	LatencyFactor, MinSlowdown, LatencyDeviations = 3, 100 * time.Millisecond, 1.5

	DoubtSeconds = 30 // how long a doubt about a route lasts without further evidence
)

// The content of responses. A habit is a trait, such as a JSON key, that a route's responses nearly always have.
const (
	// A trait gains a point in a response that has it, up to MaxTraitPoints, and loses AbsencePenalty in one that does
	// not. A habit needs HabitPoints, and HabitShare of the recent responses.
	HabitPoints, MaxTraitPoints, AbsencePenalty, HabitShare = 10, 30, 3, 0.75

	// A habit is lost after this many responses without it, which span this many seconds.
	HabitLossResponses, HabitLossSeconds = 8, 30
)

// Resource use. A sample is bad above ResourceFactor times the baseline's peak, scaled by the load, plus a margin.
const (
	ResourceFactor     = 3
	HeapMargin         = 32 // MiB
	GoroutineMargin    = 200
	DescriptorMargin   = 100
	CPUMargin          = 0.1   // cores
	MinResourceSamples = 3     // of the previous binary, before resources are judged
	PeakDecay          = 0.999 // per sample: a peak is halved in about an hour
)

// The verdicts of all members together. A large run nearly always meets a slow member or an unrelated outage.
const (
	AlarmOneIn      = 4   // a run is held if one member in this many is degraded
	SecondTurnOneIn = 100 // one member that the analysis has rolled back gets a second turn, plus one in this many
)
