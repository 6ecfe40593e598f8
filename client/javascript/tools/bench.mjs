// Measures locks a second. Each caller takes and releases a key of its own, and checks every reply.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { Locks } from '../index.js'

/** @typedef {(key: string) => Promise<void>} Cycle */

const WARM_UP_SECONDS = 0.7
const COMPARE_AND_DELETE = `
  if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end
  return 0`

/** @returns {Cycle} */
function ticketing() {
  const locks = new Locks({ TICKETING_TRANSPORT: 'native' })
  return async key => {
    const lock = await locks.acquire(key, { wait: 5, lease: 30 })
    await lock.release()
  }
}

/**
 * All callers share one connection. Automatic pipelining helps many callers, and only delays a single one.
 * @param {number} callers
 * @returns {Cycle}
 */
function redis(callers) {
  const Redis = createRequire(import.meta.url)('ioredis')
  if (!process.env.REDIS_ADDR) throw new Error('set REDIS_ADDR to host:port')
  const client = new Redis(`redis://${process.env.REDIS_ADDR}`, { enableAutoPipelining: callers > 1 })
  client.defineCommand('unlock', { numberOfKeys: 1, lua: COMPARE_AND_DELETE })
  return async key => {
    const owner = randomUUID()
    if (await client.set(key, owner, 'PX', 30_000, 'NX') !== 'OK') throw new Error(`${key} was not granted`)
    if (await client.unlock(key, owner) !== 1) throw new Error(`${key} was not released`)
  }
}

/**
 * @param {Cycle} cycle
 * @param {number} callers
 * @param {number} seconds
 */
async function measure(cycle, callers, seconds) {
  const began = performance.now()
  let count = 0
  await Promise.all(Array.from({ length: callers }, async (_, caller) => {
    const key = `bench-${process.pid}-${caller}`
    for (; performance.now() - began < seconds * 1000; count++) await cycle(key)
  }))
  return count / (performance.now() - began) * 1000
}

const system = process.argv[2]
const [callers, seconds] = process.argv.slice(3).map(Number)
if (!['ticketing', 'redis'].includes(system) || !(callers >= 1 && seconds > 0)) {
  console.error('usage: bench ticketing|redis CALLERS SECONDS')
  process.exit(64)
}
const cycle = system === 'redis' ? redis(callers) : ticketing()
await measure(cycle, callers, WARM_UP_SECONDS)
console.log(Math.round(await measure(cycle, callers, seconds)))
process.exit()
