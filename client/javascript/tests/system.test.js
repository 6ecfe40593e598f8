// What the native transport takes from the system: names and clocks.
import assert from 'node:assert/strict'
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
  const clients = Array.from({ length: 8 }, () => new Locks({ TICKETING_ADDRS: `locks.test:${port}`, TICKETING_TRANSPORT: 'native' }))
  const lockAll = () => Promise.all(clients.map(locks => locks.request('k', { wait: 60 }, () => {})))
  await lockAll()

  lookup.mock.mockImplementation(() => new Promise(() => {})) // The name server is silent.
  await server.kill()
  await startServer({ TICKETING_LISTEN: server.address })
  await lockAll()
  assert.equal(lookup.mock.callCount(), 16)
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
