package examples

import (
	"hash/crc32"

	"ticketing.internal/client"
)

// brokerFor spreads the keys of one application over several clusters. brokers has one Broker for each cluster.
//
// All programs must have the same list in the same order, or two clusters grant the same key. So never fall back to
// another cluster. To change the list, stop all programs, and wait for the longest lease. If you fence, also start each
// cluster above the highest fencing token of all, with `ticketing cluster bootstrap --start-over --token-floor N`.
func brokerFor(key string, brokers []*client.Broker) *client.Broker {
	return brokers[crc32.ChecksumIEEE([]byte(key))%uint32(len(brokers))]
}
