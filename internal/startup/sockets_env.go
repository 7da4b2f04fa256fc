package startup

// SocketsEnv is the name of the environment variable that describes the inherited sockets to the new binary. Its value
// is valid for one process only: the same process after an exec, or the new process of a hand-over. restart.New removes
// it from the environment.
const SocketsEnv = "LEADERLAST_SOCKETS"
