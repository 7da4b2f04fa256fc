package capabilities

// A Set is a bit mask of Linux capabilities. Bit n stands for the capability with the kernel's number n.
type Set uint64
