//go:build !linux

package capabilities

import "context"

// Copy does nothing, because only Linux has file capabilities. It fails only if ctx is done.
func (f File) Copy(ctx context.Context, dst, src string) error { return context.Cause(ctx) }

// Check does nothing, because only Linux has file capabilities. It fails only if ctx is done.
func (f File) Check(ctx context.Context, dst, src string) error { return context.Cause(ctx) }

// Rule returns "", because only Linux has file capabilities and needs a sudoers rule to copy them.
func (f File) Rule(dst, src string) (string, error) { return "", nil }

// Text returns "", because only Linux has file capabilities.
func Text(path string) (string, error) { return "", nil }

// Equal returns true, because only Linux has file capabilities.
func Equal(a, b string) (bool, error) { return true, nil }
