package traffic

// A Meter counts requests. It is safe for concurrent use.
type Meter struct{}

// New returns a Meter without routes.
func New() *Meter { return &Meter{} }

// Take returns what was counted since the previous call.
func (m *Meter) Take() Sample { return Sample{} }

// Track counts these routes separately from now on, as far as MaxRoutes allows.
func (m *Meter) Track(routes []string) {}

// Forget frees the place of a route.
func (m *Meter) Forget(route string) {}

// Disable turns the Meter off for good. Handlers then get the ResponseWriter of net/http itself.
func (m *Meter) Disable() {}

// Request counts a request or job of a protocol other than HTTP. Call done once, with its error.
func (m *Meter) Request(route string) (done func(error)) { return func(error) {} }

// ReadUsage returns the present usage of this process.
func ReadUsage() Usage { return Usage{} }
