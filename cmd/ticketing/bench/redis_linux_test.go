package bench

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"net"
	"os/exec"
	"time"

	"ticketing.internal/cmd/internal/rig"
)

// A Redis lock that is correct compares before it deletes, for the lock may be another's by then.
const redisRelease = `if redis.call("get",KEYS[1])==ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`

// startRedis starts a Redis without persistence.
func (l *lab) startRedis(cpus []int) *child {
	l.t.Helper()
	addr := rig.FreeAddr(l.t)
	return l.start(cpus, addr, exec.Command("redis-server", rig.RedisArgs(addr)...))
}

// measureRedis puts the load on Redis: with plain DEL, or with the script.
func (l *lab) measureRedis(redis *child, compare bool, load Load) sample {
	l.t.Helper()
	script := ""
	if compare {
		conn, err := net.Dial("tcp", redis.addr)
		l.must(err)
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(5 * time.Second))
		conn.Write(rig.AppendRedisCommand(nil, "SCRIPT", "LOAD", redisRelease))
		answer := make([]byte, 64)
		if n, err := conn.Read(answer); err != nil || answer[0] != '$' {
			l.t.Fatalf("loading the script into Redis: %q %v", answer[:n], err)
		}
		script = fmt.Sprintf("%x", sha1.Sum([]byte(redisRelease)))
	}
	m := &meter{count: newTally()}
	prefix := runPrefix()
	traffics := make([]traffic, load.Connections)
	for i := range traffics {
		traffics[i] = newRedisConn(m, script, prefix, i*load.InFlight, load)
	}
	return l.sample(apart().load, []*child{redis}, func(p phases) (*Result, error) {
		return load.drive(l.t.Context(), target{addr: redis.addr, bare: true}, m, traffics, p)
	})
}

// redisSlot is one request in flight.
type redisSlot struct {
	acquire, release []byte
	sentAt           int64
	releasing        bool
}

// redisConn is one connection's requests. Redis replies in order, so that a queue of slots matches them.
type redisConn struct {
	meter *meter
	slots []redisSlot
	queue []int // a ring of the slots in flight
	head  int
	count int
	out   []byte
	rest  []byte
}

func newRedisConn(m *meter, script, prefix string, first int, load Load) *redisConn {
	c := &redisConn{meter: m, slots: make([]redisSlot, load.InFlight), queue: make([]int, load.InFlight)}
	for i := range c.slots {
		key := fmt.Sprintf("%s%0*d", prefix, load.KeySize-len(prefix), first+i)
		c.slots[i].acquire = rig.AppendRedisCommand(nil, "SET", key, key, "NX", "PX", fmt.Sprint(acquireLease.Milliseconds()))
		c.slots[i].release = rig.AppendRedisCommand(nil, "DEL", key)
		if script != "" {
			c.slots[i].release = rig.AppendRedisCommand(nil, "EVALSHA", script, "1", key, key)
		}
	}
	return c
}

func (c *redisConn) output() *[]byte { return &c.out }

func (c *redisConn) start(now int64) {
	for i := range c.slots {
		c.meter.inFlight++
		c.send(i, c.slots[i].acquire, now)
	}
}

func (c *redisConn) send(i int, command []byte, now int64) {
	c.out = append(c.out, command...)
	c.slots[i].sentAt = now
	c.queue[(c.head+c.count)%len(c.queue)] = i
	c.count++
}

func (c *redisConn) receive(in []byte, now int64) error {
	if len(c.rest) > 0 {
		in = append(c.rest, in...)
		c.rest = nil
	}
	for {
		end := bytes.IndexByte(in, '\n')
		if end < 0 {
			c.rest = append([]byte(nil), in...)
			return nil
		}
		if err := c.reply(in[:end-1], now); err != nil {
			return err
		}
		in = in[end+1:]
	}
}

func (c *redisConn) reply(line []byte, now int64) error {
	if c.count == 0 {
		return fmt.Errorf("unasked reply %q of Redis", line)
	}
	i := c.queue[c.head]
	c.head = (c.head + 1) % len(c.queue)
	c.count--
	s := &c.slots[i]
	switch answer := string(line); {
	case answer == "+OK" && !s.releasing:
		c.meter.count.granted++
		c.meter.latency.record(now - s.sentAt)
		s.releasing = true
		c.send(i, s.release, now)
		return nil
	case answer == ":1" && s.releasing:
		c.meter.count.released++
		c.meter.latency.record(now - s.sentAt)
	case answer == "$-1" && !s.releasing:
		c.meter.count.refused["timed_out"]++
	case answer == ":0" && s.releasing:
		c.meter.count.refused["not_held"]++
	default:
		return fmt.Errorf("reply %q of Redis does not answer the request (releasing: %v)", line, s.releasing)
	}
	s.releasing = false
	if c.meter.stopping {
		c.meter.inFlight--
		return nil
	}
	c.send(i, s.acquire, now)
	return nil
}
