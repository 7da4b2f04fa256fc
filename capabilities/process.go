package capabilities

// A Set is a bit mask of Linux capabilities. Bit n stands for the capability with the kernel's number n.
type Set uint64

// A Process describes the Linux capabilities that a process has, and those that it can gain by executing a file.
type Process struct {
	// Permitted is the set of capabilities that the process may use.
	Permitted Set

	// Bounding limits the capabilities that the process can gain by executing a file.
	Bounding Set

	// NoGain reports that executing a file grants no capabilities, because the process has the no_new_privs flag or is
	// being traced.
	NoGain bool
}
