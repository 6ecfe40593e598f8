// The binary is played by client/testdata/pipe.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Locks, NotHeld } from 'ticketing-locks'

const TICKETING_BINARY = fileURLToPath(new URL('../testdata/pipe', import.meta.url))
const start = () => new Locks({ TICKETING_BINARY })

test('released too late, or perhaps not', async () => {
  const locks = start()
  await locks.request('unconfirmed', {}, () => {})
  await assert.rejects(locks.request('not-held', {}, () => {}), NotHeld)
  await assert.rejects(locks.request('not-held', {}, () => { throw new RangeError() }), RangeError)
})

test('one signal ends many waits, without a warning', async t => {
  const warned = t.mock.method(process, 'emitWarning', () => {})
  const locks = start()
  const stop = new AbortController()
  const waits = Array.from({ length: 20 }, () => locks.acquire('waits', { signal: stop.signal }))
  stop.abort()
  for (const { status } of await Promise.allSettled(waits)) assert.equal(status, 'rejected')
  assert.equal(warned.mock.callCount(), 0)
})

test('the child dies', async () => {
  const locks = start()
  await locks.request('pid', {}, lock => process.kill(Number(lock.token), 'SIGKILL'))
  await locks.request('pid', {}, lock => {
    process.kill(Number(lock.token), 'SIGKILL')
    spawnSync('sleep', ['0.2']) // It is dead, and the event loop has not noticed yet.
    return locks.request('token-2', {}, lock => assert.equal(lock.token, 2n))
  })
})

test('who makes a Locks for each request keeps no processes', async () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc')
  const alive = pid => {
    try { return process.kill(pid, 0) } catch { return false }
  }
  const pid = Number(await start().request('pid', lock => lock.token))
  const held = await start().acquire('pid')
  for (const limit = Date.now() + 10_000; alive(pid); await sleep(5)) {
    assert(Date.now() < limit, 'the child lives on')
    collect()
  }
  assert(alive(Number(held.token)), 'a lock that is held was lost')
  await held.release()
})
