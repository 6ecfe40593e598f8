package lock

// ratePeriod is 8.6 s, in ns. It is a power of two, so that a request needs no division.
const ratePeriod = 1 << 33

// acquireRate counts the acquires of a session, including the refused ones, in two consecutive periods.
type acquireRate struct {
	period   uint32 // the number of the present period on the monotonic clock
	count    uint32 // the acquires in the present period
	previous uint32 // the acquires in the period before it
}

// moveTo makes the period of now the present one. It ignores an earlier time.
func (r *acquireRate) moveTo(now Time) {
	period := uint32(uint64(now.Mono) / ratePeriod)
	switch {
	case period <= r.period:
	case period == r.period+1:
		*r = acquireRate{period: period, previous: r.count}
	default:
		*r = acquireRate{period: period}
	}
}

// perSecond returns the mean rate from the start of the previous period until now, which is 9 to 17 s.
func (r acquireRate) perSecond(now Time) float64 {
	r.moveTo(now)
	nanos := ratePeriod + uint64(now.Mono)%ratePeriod
	return (float64(r.count) + float64(r.previous)) * 1e9 / float64(nanos)
}
