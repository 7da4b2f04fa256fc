package rollbacktest

import (
	"net/http"
	"slices"
)

// A request is what the application knows when it answers a client.
type request struct {
	member, version, route string
	leads                  bool
	number                 int // counts the requests of this route
}

// A behaviour returns the status for a request, or 0 if no client sends it.
type behaviour func(request) int

func healthy(request) int { return http.StatusOK }

// failsIf returns a behaviour that fails the requests for which condition is true.
func failsIf(condition func(request) bool) behaviour {
	return func(r request) int {
		if condition(r) {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	}
}

// dead returns a behaviour in which version fails every request.
func dead(version string) behaviour {
	return failsIf(func(r request) bool { return r.version == version })
}

// flaky returns a behaviour in which versions fail a third of their requests.
func flaky(versions ...string) behaviour {
	return failsIf(func(r request) bool { return slices.Contains(versions, r.version) && r.number%3 == 0 })
}

// removes returns a behaviour in which 1.1.0 lacks route.
func removes(route string) behaviour {
	return func(r request) int {
		if r.version == "1.1.0" && r.route == route {
			return http.StatusNotFound
		}
		return http.StatusOK
	}
}

// breaks returns a behaviour in which 1.1.0 fails every request of route.
func breaks(route string) behaviour {
	return failsIf(func(r request) bool { return r.version == "1.1.0" && r.route == route })
}

// failsOneIn returns a behaviour in which 1.1.0 fails every nth request.
func failsOneIn(n int) behaviour {
	return failsIf(func(r request) bool { return r.version == "1.1.0" && r.number%n == 0 })
}

// both returns a behaviour that has the faults of a and b.
func both(a, b behaviour) behaviour {
	return func(r request) int { return max(a(r), b(r)) }
}

// leaderWrites returns a behaviour in which only the leader gets writes, and fails them if it has version.
func leaderWrites(version string) behaviour {
	return func(r request) int {
		switch {
		case r.route != "/orders":
			return http.StatusOK
		case !r.leads:
			return 0
		}
		return dead(version)(r)
	}
}
