package upgradecmd

import (
	"context"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// client is the subset of httpapi.Client that the commands use.
type client interface {
	Stage(ctx context.Context, body io.Reader, size int64, o httpapi.UploadOptions) (api.Staged, error)
	Run(ctx context.Context, o api.StartOptions) (string, error)
	Retry(ctx context.Context, o api.RetryOptions) (string, error)
	Rollback(ctx context.Context, o api.RollbackOptions) (string, error)
	PlanRollback(ctx context.Context, o api.RollbackOptions) (api.RollbackPlan, error)
	Restart(ctx context.Context, o api.RestartOptions) (string, error)
	Drain(ctx context.Context, o api.DrainOptions) error
	CancelRestart(ctx context.Context, id string) error
	Commit(ctx context.Context) error
	Pause(ctx context.Context) error
	Resume(ctx context.Context) error
	Unstage(ctx context.Context) error
	DeclareSchemaUnchanged(ctx context.Context, version string) error
	Check(ctx context.Context, o api.CheckOptions) (api.CheckReport, error)
	Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error)
	Status(ctx context.Context) (api.Status, error)
	History(ctx context.Context) ([]tracking.Ending, error)
	Available(ctx context.Context) (api.StatusFeed, error)
	Fetch(ctx context.Context, o api.FetchOptions) (api.FeedDownload, error)
	SetPolicy(ctx context.Context, p api.FeedPolicy) (api.FeedPolicy, error)
	Watch(ctx context.Context, o httpapi.WatchOptions) iter.Seq2[httpapi.Event, error]
}

var _ client = (*httpapi.Client)(nil)

const newClientPrefix = "httpapi: new client: "

// connect returns an API client for the configured endpoints. It sends no request, but the application's Connect hook
// may log in.
func (s *session) connect(ctx context.Context) (client, error) {
	if len(s.endpoints) == 0 {
		return nil, usagef("no server is configured: pass --endpoint URL, or set %s", s.variable("ENDPOINTS"))
	}

	// Report an invalid address before the application tries to log in there.
	if _, err := httpapi.NewClient(httpapi.ClientConfig{Servers: s.endpoints}); err != nil {
		return nil, usagef("%s", strings.TrimPrefix(err.Error(), newClientPrefix))
	}

	s.reporter.Doing("connecting to " + term.Clean(s.endpoints[0]))
	config, err := s.clientConfig(ctx, s.options, Target{Endpoints: s.endpoints})
	if err != nil {
		return nil, err
	}
	if config.Silent == nil {
		config.Silent = s.reportSlowServer
	}
	config.Note = s.note()

	c, err := httpapi.NewClient(config)
	if err != nil {
		return nil, err
	}
	s.connected.Store(new(time.Now()))
	return sizedClient{c, s}, nil
}

// reportSlowServer prints on stderr that server has not responded yet, and that next is also being asked.
func (s *session) reportSlowServer(server, next string) {
	text := "no response yet from " + term.Clean(server)
	if next != "" {
		text += "; asking " + term.Clean(next) + " too"
	}
	if s.showsStale() && s.out.TTY { // the status must begin with its answer
		s.reporter.Doing(text)
		return
	}
	s.reporter.Aside(func() { _, _ = io.WriteString(s.err, text+"\n") })
}

// connectNoArgs is like connect, but fails with the message usage if the command was given arguments.
func (s *session) connectNoArgs(ctx context.Context, args []string, usage string) (client, error) {
	if len(args) > 0 {
		return nil, usagef("%s", usage)
	}
	return s.connect(ctx)
}

// begin rejects arguments with the message usage, connects, and returns the client and the current status. For start,
// retry, latest and unstage, it first waits for any rolling restart to finish.
func (s *session) begin(ctx context.Context, args []string, usage string) (client, api.Status, error) {
	c, err := s.connectNoArgs(ctx, args, usage)
	if err != nil {
		return nil, api.Status{}, err
	}

	before, err := c.Status(ctx)
	if err != nil {
		return c, before, err
	}

	if s.startsWork(&before) {
		if err := refuseOldServer(&before); err != nil {
			return c, before, err
		}
	}

	switch s.cmd.Name() {
	case "start", "retry", "latest", "unstage": // an upload waits in openUpload, once its archive is read
		before, err = s.awaitRestart(ctx, c, before)
	}
	return c, before, err
}

// clientConfig returns the client configuration for target, from the CA and token flags and the application's Connect
// hook.
func (t *tree) clientConfig(ctx context.Context, o options, target Target) (httpapi.ClientConfig, error) {
	config := httpapi.ClientConfig{Servers: target.Endpoints, CAFile: o.caFile}
	if o.caFile != "" {
		if _, err := certfile.Pool(o.caFile); err != nil {
			return config, usagef("--ca-file: %s", term.Clean(err.Error()))
		}
		target.CAFile = o.caFile
	}

	if o.tokenFile != "" {
		token, err := readToken(o.tokenFile)
		if err != nil {
			return config, err
		}
		target.Token = token
		config.Auth = httpapi.BearerAuth(token)
	}

	if t.Connect == nil {
		return config, nil
	}

	// The application's configuration replaces the default one. It learns of the flags through target.
	custom, err := t.Connect(ctx, target)
	if err != nil {
		return custom, loginError(err)
	}

	// --ca-file still applies if the application has named no CA file, and its transport can use one.
	if custom.CAFile == "" && supportsCAFile(custom.HTTP) {
		custom.CAFile = o.caFile
	}
	return custom, nil
}

// supportsCAFile reports whether --ca-file can be applied to the transport of c. With any other transport, the
// application has to apply Target.CAFile itself.
func supportsCAFile(c *http.Client) bool {
	return c == nil || c.Transport == nil || certfile.Underlying(c.Transport) != nil
}

// deref returns *text, or "" if text is nil.
func deref(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}
