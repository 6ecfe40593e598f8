package system

import "context"

// KeepFootprintSmall does nothing.
//
// Deprecated: there is no need to call it.
func KeepFootprintSmall(context.Context) {}
