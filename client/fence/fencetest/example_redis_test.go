package fencetest

// redisFence is a Lua script that fences a value in Redis or Valkey, from any language. It keeps the fencing token and
// the value in one hash. Use it both to read and to write:
//
//	EVAL script 1 KEY TOKEN
//	EVAL script 1 KEY TOKEN VALUE
//
// The server runs a script atomically. A read stores the fencing token too, so an earlier holder cannot write between
// your read and your write. The fence is lost if the hash expires or is evicted, or if a restart or a failover loses
// Redis's last writes.
const redisFence = `
local token = string.rep("0", 20 - #ARGV[1]) .. ARGV[1] -- Lua would round a large number.
if token < (redis.call("HGET", KEYS[1], "token") or "") then
  return redis.error_reply("STALE a later holder has used this key")
end
redis.call("HSET", KEYS[1], "token", token)
if ARGV[2] then
  redis.call("HSET", KEYS[1], "value", ARGV[2])
end
return redis.call("HGET", KEYS[1], "value")
`
