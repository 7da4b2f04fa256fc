package secret

// LogOnly marks a log message whose line names a client's path or address. The output of a failed binary, which the
// status shows, leaves such lines out.
const LogOnly = "(only in this log)"
