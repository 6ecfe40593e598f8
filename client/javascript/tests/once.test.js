// The shared vectors of `once`, and what is special to it in JavaScript. The shared suite has the rest.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Invalid, Locks, MemoryLocks, Misconfigured, Timeout } from 'ticketing-locks'
import { Claim } from '../lib/claim.cjs'
import { readJson } from './rig.js'
import { ALL, REAL, address, expectFree, observer, on, open, rivalOf } from './transports.js'

const vectors = readJson('client/testdata/once.json')
const nothing = () => {}
const never = () => assert.fail('the job must not run')

/** A round that does not end during the tests. */
const FIRST = { round: 60, scheduled: new Date('2100-01-01T00:00:30Z') }
const firstKey = name => `${name}@2100-01-01T00:00:00Z`
/** The pause after a failure lasts 25 s, and a round that is not released outlasts the wait of `expectFree`. */
const SLOW = { ...FIRST, window: 250 }
const SLOW_TEXT = "{ round: 60, window: 250, scheduled: new Date('2100-01-01T00:00:00Z') }"
const beforeEndOfPause = call => Promise.race([call, sleep(20_000, 'the call pauses', { ref: false })])

async function expectLeftToLease(key) {
  const isLease = error => error instanceof Timeout && error.left <= 250
  await assert.rejects(observer.acquire(firstKey(key), { wait: 0.5 }), isLease)
}

describe('the shared vectors', () => {
  test('keys', async t => {
    for (const vector of vectors.keys) {
      const locks = new MemoryLocks()
      const clock = t.mock.method(Date, 'now', () => vector.scheduled ? 0 : vector.time_ms)
      const options = { round: vector.round_ms / 1000, scheduled: vector.scheduled ? new Date(vector.time_ms) : undefined }
      assert(await locks.once(vector.name, options, run => assert.equal(run.round.getTime(), vector.start_ms, vector.why)))
      clock.mock.restore()
      assert(locks.expire(vector.key), vector.why)
    }
  })

  test('arguments', async () => {
    const calls = [
      ...vectors.rounds.map(({ round_ms, valid }) => ['k', { round: round_ms / 1000 }, valid]),
      ...vectors.windows.map(({ window_ms, valid }) => ['k', { round: 1, window: window_ms / 1000 }, valid]),
      ...vectors.scheduled_times.map(({ time_ms, valid }) => ['k', { round: 1, scheduled: new Date(time_ms) }, valid]),
      ...vectors.names.map(({ name, valid }) => [name, { round: 1 }, valid]),
      ...[{ round: NaN }, { round: Infinity }, { window: 0 }, { window: NaN }, { scheduled: new Date(NaN) }]
        .map(options => ['k', { round: 1, ...options }, false])
    ]
    for (const [name, options, valid] of calls) {
      const result = new MemoryLocks().once(name, options, nothing)
      if (valid) assert(await result)
      else await assert.rejects(result, Invalid, JSON.stringify([name, options]))
    }
  })
})

test('a wrong type or an unknown option is a TypeError that says what to do', async () => {
  const locks = new MemoryLocks()
  const mistakes = [
    [undefined, /needs the option round/], [60, /such as \{ round: 60 \}/], [{ round: '60' }, /is a number/],
    [{ every: 60 }, /use "round"/], [{ round: 60, no_overlap: true }, /use "noOverlap"/],
    [{ round: 60, noOverlap: 'false' }, /is a boolean/], [{ round: 60, scheduled: 0 }, /is a Date/],
    [{ round: 60, signal: new AbortController() }, /is an AbortSignal/]
  ]
  for (const [options, message] of mistakes) await assert.rejects(locks.once('k', options, never), { name: 'TypeError', message })
  await assert.rejects(locks.once('k', FIRST), /the last argument is the job/)
  await assert.rejects(locks.once('k', { ...FIRST, window: 1 }, function* () {}), /generator/)
  assert(await locks.once('k', FIRST, nothing))
})

// Starting a process blocks the event loop. Too many at a time would use up the patience of a call on a busy machine.
describe('once', { concurrency: 6 }, () => {
  on(ALL, 'a call that is cancelled during its job marks the round', async ({ transport, key }) => {
    const locks = open(transport)
    const stop = new AbortController()
    assert(await locks.once(key, { ...FIRST, signal: stop.signal }, () => stop.abort()))
    await assert.rejects(rivalOf(locks).acquire(firstKey(key), { wait: 0 }), error => error.left > 250)
  })

  on(ALL, 'whatever a job throws is a failure, and passes unchanged', async ({ transport, key }) => {
    const locks = open(transport)
    const { signal } = new AbortController()
    for (const thrown of [undefined, null, false, 'text']) {
      const call = locks.once(key, { ...FIRST, round: 1, signal }, () => { throw thrown })
      assert.deepEqual(await Promise.allSettled([call]), [{ status: 'rejected', reason: thrown }])
    }
    assert.deepEqual(getEventListeners(signal, 'abort'), [])
  })

  on(ALL, "another signal's abort is an error, and the call's own ends the pause", async ({ transport, key }) => {
    const locks = open(transport)
    const stop = new AbortController()
    const started = Promise.withResolvers()
    const call = locks.once(key, { ...SLOW, signal: stop.signal }, () => {
      started.resolve()
      AbortSignal.abort().throwIfAborted()
    })
    await started.promise
    await assert.rejects(rivalOf(locks).acquire(firstKey(key), { wait: 0.5 }), Timeout)
    stop.abort(new RangeError())
    await assert.rejects(beforeEndOfPause(call), { name: 'AbortError' })
    assert(await rivalOf(locks).once(key, FIRST, nothing))
  })

  on(ALL, 'closing the client ends the pause', async ({ transport, key }) => {
    const locks = open(transport)
    const call = locks.once(key, SLOW, () => {
      setImmediate(() => locks.close())
      throw new RangeError()
    })
    await assert.rejects(beforeEndOfPause(call), RangeError)
  })

  on(ALL, 'the pause keeps the program running', async ({ run }) => {
    const output = await run(`
      const client = transport === 'memory' ? new (await import('ticketing-locks')).MemoryLocks() : locks
      const options = { ...${SLOW_TEXT}, round: 2 }
      client.once(key, options, () => Promise.reject('failed')).catch(console.log)`)
    assert.equal(output, 'failed')
  })

  on(REAL, 'a promise that never settles is an exit in the job', async ({ key, run }) => {
    await run(`
      locks.once(key, ${SLOW_TEXT}, () => new Promise(() => {}))
      locks.once(key + '-released', { ...${SLOW_TEXT}, releaseOnFailure: true }, () => new Promise(() => {}))`)
    await expectFree(firstKey(`${key}-released`))
    await expectLeftToLease(key)
  })

  on(REAL, 'the job of a terminated worker thread is left to its lease', async ({ key, run }) => {
    const worker = `
      const { Locks } = await import('ticketing-locks')
      const { parentPort } = await import('node:worker_threads')
      await new Locks().once('${key}', ${SLOW_TEXT}, () => {
        parentPort.postMessage('running')
        return new Promise(resolve => parentPort.on('message', resolve))
      })`
    await run(`
      const worker = new (await import('node:worker_threads')).Worker(${JSON.stringify(worker)}, { eval: true })
      worker.on('message', () => worker.terminate())`)
    await expectLeftToLease(key)
  })

  on(ALL, 'the longest mark lasts, and does not keep the program running', async ({ run }) => {
    const output = await run(`
      const client = transport === 'memory' ? new (await import('ticketing-locks')).MemoryLocks() : locks
      const once = () => client.once(key, { round: 366 * 86400, scheduled: new Date(0) }, () => {})
      console.log(await once())
      await new Promise(resolve => setTimeout(resolve, 50))
      console.log(await once())`)
    assert.equal(output, 'true\nfalse')
  })

  on(REAL, 'close waits for a mark that is under way', async ({ key }) => {
    const warnings = []
    const logger = { debug() {}, info() {}, warn: line => warnings.push(line) }
    const locks = new Locks({ addrs: address, logger })
    assert(await locks.once(key, FIRST, () => void setImmediate(() => locks.close())))
    await assert.rejects(rivalOf(locks).acquire(firstKey(key), { wait: 0 }), error => error.left > 250)
    assert.deepEqual(warnings, [])
  })

  test('a closed client fails the call', async () => {
    const locks = new MemoryLocks()
    await locks.close()
    await assert.rejects(locks.once('k', FIRST, never), Misconfigured)
  })

  on(ALL, 'a call that is cancelled gives the round back', async ({ transport, key }) => {
    const locks = open(transport)
    const rival = rivalOf(locks)
    const stop = new AbortController()
    const call = locks.once(key, { ...FIRST, noOverlap: true, signal: stop.signal }, never)
    stop.abort(new RangeError())
    await assert.rejects(call, RangeError)
    await rival.request(firstKey(key), { wait: 30 }, nothing)
    assert(await rival.once(key, FIRST, nothing))
  })

  on(REAL, 'a listener for the signal of a run does not keep the program running', async ({ run }) => {
    const options = "{ round: 60, scheduled: new Date('2100-01-01T00:00:00Z') }"
    assert.equal(await run(`console.log(await locks.once(key, ${options}, run => { run.signal.onabort = () => {} }))`), 'true')
  })
})

test('a cancellation just before the job gives the round back', async t => {
  const locks = new MemoryLocks()
  const stop = new AbortController()
  const { granted } = Claim.prototype
  t.mock.method(Claim.prototype, 'granted', function (...grant) {
    granted.apply(this, grant)
    stop.abort()
  })
  await assert.rejects(locks.once('k', { ...FIRST, signal: stop.signal }, never), { name: 'AbortError' })
  assert(await locks.once('k', FIRST, nothing))
})
