package web

import (
	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Logging holds the log settings of an example server.
type Logging struct {
	level string
	json  bool
}

// Flags registers the logging flags.
func (l *Logging) Flags(f *pflag.FlagSet) {
	f.StringVar(&l.level, "log-level", "info", "trace, debug, info, warn or error")
	f.BoolVar(&l.json, "log-json", false, "write the log as JSON, one object a line")
}

// Serve calls serve with a logger of the given name. If the log is in JSON, an error from serve is logged there instead
// of being printed by cmd.
func (l *Logging) Serve(cmd *cobra.Command, name string, serve func(hclog.Logger) error) error {
	log := hclog.New(&hclog.LoggerOptions{
		Name: name, Level: hclog.LevelFromString(l.level), JSONFormat: l.json, Output: cmd.ErrOrStderr(),
	})
	err := serve(log)
	if err != nil && l.json {
		cmd.SilenceErrors = true
		log.Error("ended", "error", err)
	}
	return err
}
