// The code of example.js, with one seat left and a buyer who is paused past the end of its lease.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Locks, MemoryLocks, Timeout, fence } from 'ticketing-locks'
import { Pool } from '../example-pool.js'
import { startDatabases } from './databases.js'
import { long, makeProject, packageFolder, run, startServer } from './rig.js'

process.env.TICKETING_ADDRS = (await startServer()).address
const { buy, createStock } = await import('../example.js')

/** Returns the pool as a buyer sees it who stands still before a statement, and the means to wake that buyer. */
function pausedBefore(beginning, pool) {
  const buyer = { statements: [] }
  const awake = new Promise(resolve => { buyer.wake = resolve })
  buyer.isAsleep = new Promise(fallAsleep => {
    const slowed = client => ({
      escapeIdentifier: client.escapeIdentifier,
      on: (event, listener) => client.on(event, listener),
      off: (event, listener) => client.off(event, listener),
      release: error => client.release(error),
      async query(statement, values) {
        if (statement.startsWith(beginning)) {
          fallAsleep()
          await awake
        }
        buyer.statements.push(statement.split(' ')[0])
        return client.query(statement, values)
      }
    })
    buyer.pool = { connect: () => pool.connect().then(slowed) }
  })
  return buyer
}

function testPausedBuyers(poolWithOneSeat) {
  test('A reads and is paused, B tries to read, A writes, and B goes on: one sale', async () => {
    const locks = new MemoryLocks()
    const pool = await poolWithOneSeat()
    const a = pausedBefore('UPDATE', pool)
    const b = pausedBefore('UPDATE', pool)
    const purchaseOfA = buy(locks, a.pool)
    await a.isAsleep
    assert(locks.expire('seats'))
    const purchaseOfB = buy(locks, b.pool)
    await Promise.race([b.isAsleep, sleep(300)]) // B holds the lock, and has got as far as the database lets it.
    a.wake()
    assert.equal(await purchaseOfA, true)
    b.wake()
    assert.equal(await purchaseOfB, false)
    assert.deepEqual(a.statements, ['BEGIN', 'SET', 'SAVEPOINT', 'INSERT', 'SELECT', 'UPDATE', 'COMMIT'])
  })

  test('A is paused before its check, and B buys: A is refused before it reads', async () => {
    const locks = new MemoryLocks()
    const pool = await poolWithOneSeat()
    const a = pausedBefore('BEGIN', pool)
    const purchaseOfA = buy(locks, a.pool)
    await a.isAsleep
    assert(locks.expire('seats'))
    assert.equal(await buy(locks, pool), true)
    a.wake()
    await assert.rejects(purchaseOfA, fence.StaleToken)
    assert.deepEqual(a.statements, ['BEGIN', 'SET', 'SAVEPOINT', 'INSERT', 'SELECT', 'DO', 'SELECT', 'ROLLBACK'])
  })
}

describe('on the stand-in for PostgreSQL', () => {
  testPausedBuyers(async () => {
    const pool = new Pool()
    await createStock(pool, 1)
    return pool
  })
})

describe('on PostgreSQL', long, () => {
  let databases, pool
  before(async () => {
    databases = await startDatabases()
    pool = new databases.pg.Pool({ connectionString: databases.postgresUrl })
  })
  after(() => pool.end())

  test('the whole program sells three seats', async () => {
    const project = makeProject()
    fs.copyFileSync(path.join(packageFolder, 'example.js'), path.join(project, 'example.mjs'))
    fs.symlinkSync(path.join(databases.modules, 'pg'), path.join(project, 'node_modules/pg'))
    const { stdout } = await run(process.execPath, ['example.mjs', databases.postgresUrl], {}, project)
    assert.match(stdout, /^3 seats sold$/m)
  })

  async function poolWithOneSeat() {
    await pool.query('DROP TABLE IF EXISTS stock, ticketing_fence')
    await createStock(pool, 1)
    return pool
  }

  testPausedBuyers(poolWithOneSeat)

  test('a sale that takes longer than its lease is reported as a sale', async () => {
    await poolWithOneSeat()
    await pool.query('CREATE RULE slow AS ON UPDATE TO stock DO ALSO SELECT pg_sleep(3.5)')
    assert.equal(await buy(new Locks(), pool), true)
    assert.deepEqual((await pool.query('SELECT free FROM stock')).rows, [{ free: 0 }])
  })

  test('A freezes inside its transaction: B buys within 5 s', async t => {
    await poolWithOneSeat()
    const locks = new Locks()
    const a = pausedBefore('UPDATE', pool)
    t.after(a.wake)
    const purchaseOfA = buy(locks, a.pool)
    await a.isAsleep
    const buyAndRetry = () => buy(locks, pool).catch(error => error instanceof Timeout ? buyAndRetry() : error)
    assert.equal(await Promise.race([buyAndRetry(), sleep(5000, 'B still waits')]), true)
    a.wake()
    await assert.rejects(purchaseOfA, { code: '25P03' })
  })

  function poolOfOneConnection(t) {
    const single = new databases.pg.Pool({ connectionString: databases.postgresUrl, max: 1 })
    t.after(() => single.end())
    return single
  }

  test('PostgreSQL ends the connection of a buyer who awaits something: only that purchase fails', async t => {
    await poolWithOneSeat()
    const locks = new MemoryLocks()
    const single = poolOfOneConnection(t)
    const a = pausedBefore('UPDATE', single)
    single.once('connect', client => client.once('end', a.wake))
    await assert.rejects(buy(locks, a.pool), { code: '25P03' })
    assert.equal(single.totalCount, 0)
    assert.equal(await buy(locks, single), true)
  })

  test('PostgreSQL ends the connection while the process stands still: only that purchase fails', async t => {
    await poolWithOneSeat()
    const locks = new MemoryLocks()
    const single = poolOfOneConnection(t)
    const a = pausedBefore('UPDATE', single)
    const purchaseOfA = buy(locks, a.pool)
    await a.isAsleep
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4000)
    a.wake()
    await assert.rejects(purchaseOfA, ({ code }) => ['25P03', 'EPIPE', 'ECONNRESET'].includes(code))
    assert.equal(single.totalCount, 0)
    assert.equal(await buy(locks, single), true)
  })
})
