package clock

import "time"

var started = time.Now()

// Awake returns Go's monotonic time. It is cheaper than a Clock, but stands still while the machine is suspended, so it
// may only tune speed.
func Awake() time.Duration { return time.Since(started) }
