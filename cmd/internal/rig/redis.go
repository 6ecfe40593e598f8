package rig

import (
	"net"
	"strconv"
)

// RedisArgs are the arguments of a Redis or Valkey server that listens on addr and keeps nothing on disk.
func RedisArgs(addr string) []string {
	host, port, _ := net.SplitHostPort(addr)
	return []string{"--bind", host, "--port", port, "--save", "", "--appendonly", "no"}
}

// AppendRedisCommand appends a command in the protocol of Redis and Valkey.
func AppendRedisCommand(out []byte, words ...string) []byte {
	out = append(strconv.AppendInt(append(out, '*'), int64(len(words)), 10), "\r\n"...)
	for _, word := range words {
		out = append(strconv.AppendInt(append(out, '$'), int64(len(word)), 10), "\r\n"...)
		out = append(append(out, word...), "\r\n"...)
	}
	return out
}
