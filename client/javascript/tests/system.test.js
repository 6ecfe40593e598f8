// What the client takes from the system: names, random bytes and clocks.
import assert from 'node:assert/strict'
import crypto from 'node:crypto'
import dns from 'node:dns'
import { once } from 'node:events'
import net from 'node:net'
import { test } from 'node:test'
import { Locks } from 'ticketing-locks'
import { runModule, startServer } from './rig.js'

const onLinux = { skip: process.platform !== 'linux' && 'it needs Linux' }

test('of a name with several addresses, one that answers is taken and remembered', onLinux, async t => {
  const server = await startServer()
  const port = server.address.split(':')[1]
  const silent = net.createServer(socket => socket.unref().on('error', () => {})).listen(port, '127.0.0.2').unref()
  await once(silent, 'listening')
  const lookup = t.mock.method(dns.promises, 'lookup', async () => [{ address: '127.0.0.2' }, { address: '127.0.0.1' }])
  const clients = Array.from({ length: 8 }, () => new Locks({ TICKETING_ADDRS: `locks.test:${port}` }))
  const lockAll = () => Promise.all(clients.map(locks => locks.request('k', { wait: 60 }, () => {})))
  await lockAll()

  lookup.mock.mockImplementation(() => new Promise(() => {})) // The name server is silent.
  await server.kill()
  await startServer({ TICKETING_LISTEN: server.address })
  await lockAll()
  assert.equal(lookup.mock.callCount(), 16)
})

test('a new client does not draw its owners from random bytes that may be older than a snapshot', async t => {
  const { address } = await startServer()
  const fill = t.mock.method(crypto, 'randomFillSync')
  for (const clients of [1, 2, 3]) {
    const locks = new Locks({ TICKETING_ADDRS: address })
    await locks.request('k', { wait: 60 }, () => {})
    assert.equal(fill.mock.callCount(), clients)
  }
})

test('a suspension ends a lease, and a step of the wall clock does not', onLinux, async () => {
  const clocks = `
    import os from 'node:os'
    const { uptime } = os, { now } = Date
    globalThis.ahead = { wall: 0, boot: 0 }
    Date.now = () => now() + ahead.wall * 1000
    os.uptime = () => uptime() + ahead.boot`
  const output = await runModule(`
    const lock = await new (await import('ticketing-locks')).MemoryLocks().acquire('k', { lease: 200 })
    for (const step of [{ wall: 1000 }, { wall: -1000 }, { wall: -700, boot: 300 }]) {
      Object.assign(ahead, step)
      console.log(lock.left > 100, lock.signal.aborted)
    }`, { NODE_OPTIONS: `--import "data:text/javascript,${encodeURIComponent(clocks)}"` })
  assert.equal(output, 'true false\ntrue false\nfalse true')
})

test('a wall clock that moves in steps of 15.6 ms, as on Windows, does not shorten a lease', async () => {
  const clocks = `
    const { now } = Date
    Date.now = () => Math.floor(Math.floor(now() / 15.625) * 15.625)
    Object.defineProperty(process, 'platform', { value: 'darwin' })`
  const output = await runModule(`
    const lock = await new (await import('ticketing-locks')).MemoryLocks().acquire('k', { lease: 200 })
    const deadline = () => performance.now() / 1000 + lock.left
    const before = deadline()
    let latest = 0
    for (let step = 0; step < 300; step++) await new Promise(resolve => setTimeout(resolve, 3)).then(deadline)
    for (let reading = 0; reading < 5; reading++) latest = Math.max(latest, deadline())
    console.log(before - latest)`, { NODE_OPTIONS: `--import "data:text/javascript,${encodeURIComponent(clocks)}"` })
  assert(Number(output) < 0.1, `the deadline has moved by ${output} s`)
})

test('outside Linux too, advancing a fake clock that was set before the import ends no lease', async () => {
  const clocks = `
    import { mock } from 'node:test'
    mock.timers.enable({ apis: ['Date'] })
    Object.defineProperty(process, 'platform', { value: 'darwin' })`
  const output = await runModule(`
    const lock = await new (await import('ticketing-locks')).MemoryLocks().acquire('k', { lease: 200 })
    ;(await import('node:test')).mock.timers.tick(300_000)
    console.log(lock.left > 0)`, { NODE_OPTIONS: `--no-warnings --import "data:text/javascript,${encodeURIComponent(clocks)}"` })
  assert.match(output, /^true/)
})
