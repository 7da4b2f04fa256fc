//go:build !linux

package guard

func (v *SocketView) closed([]uint64) ([]uint64, bool) { return nil, false }
