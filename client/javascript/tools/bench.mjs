// Takes locks until its input ends, and answers each line with the locks and the seconds so far. Each caller takes and
// releases a key of its own, and checks every reply.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { Locks } from '../index.js'

/** @typedef {(key: string) => Promise<void>} Cycle */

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

let count = 0

/**
 * A failure is an unhandled rejection, which ends the process.
 * @param {Cycle} cycle
 * @param {string} key
 */
async function repeat(cycle, key) {
  for (;;) {
    await cycle(key)
    count++
  }
}

const system = process.argv[2]
const callers = Number(process.argv[3])
if (!['ticketing', 'redis'].includes(system) || !(callers >= 1)) {
  console.error('usage: bench ticketing|redis CALLERS')
  process.exit(64)
}
const cycle = system === 'redis' ? redis(callers) : ticketing()
for (let caller = 0; caller < callers; caller++) void repeat(cycle, `bench-${process.pid}-${caller}`)
createInterface({ input: process.stdin })
  .on('line', () => console.log(`${count} ${performance.now() / 1000}`))
  .on('close', () => process.exit())
