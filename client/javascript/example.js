// Three seats, five buyers. The lock makes them take turns. The fence refuses a buyer who was paused past the end of
// its lease. client/fence/README.md has the rules of fencing.
//
//   node example.js URL   uses the PostgreSQL database at that URL, and needs `npm install pg`
//   node example.js       uses a stand-in for that database, and needs nothing
//
// In your own project, save this file as example.mjs. Everything from createStock on is only the demonstration.
import { Locks, fence } from 'ticketing-locks'

// Returns whether a seat was sold. `pool` is a Pool of pg. After a LockError or a fence.StaleToken, nothing was sold,
// and the buyer may try again. To retry after an error of the database too, record an order ID in the transaction,
// because the answer to a commit can be lost.
export async function buy(locks, pool) {
  let isCommitted = false
  let isSold = false
  try {
    // The lease is short, because a crashed holder stops the sale for that long. Only fenced work may outlast it.
    await locks.request('seats', { wait: 2, lease: 3 }, async lock => {
      isSold = await recordSale(pool, lock)
      isCommitted = true
    })
  } catch (error) {
    if (!isCommitted) throw error // A committed sale stands, even if the lease has ended or the release has failed.
  }
  return isSold
}

async function recordSale(pool, lock) {
  const client = await pool.connect()
  let connectionError
  const onError = error => { connectionError ??= error }
  client.on('error', onError) // Without a listener, a lost connection crashes the process.
  try {
    await client.query('BEGIN')
    // If this process freezes or its machine vanishes, the database lets the next holder go on.
    await client.query("SET LOCAL idle_in_transaction_session_timeout = '3s'")
    await fence.check(client, lock.key, lock.token) // Anything read before the check may be out of date.
    const { rows: [{ free }] } = await client.query('SELECT free FROM stock')
    if (free > 0) await client.query('UPDATE stock SET free = $1', [free - 1])
    await client.query('COMMIT')
    return free > 0
  } catch (error) {
    if (connectionError) throw connectionError
    await client.query('ROLLBACK').catch(onError)
    throw error
  } finally {
    client.off('error', onError)
    client.release(connectionError) // With an error, the pool discards the client.
  }
}

export async function createStock(pool, seats) {
  await pool.query(fence.schema('postgresql'))
  await pool.query('CREATE TABLE stock (free integer NOT NULL)')
  await pool.query('INSERT INTO stock VALUES ($1)', [seats])
}

const [connectionString] = process.argv.slice(2)
const { Pool } = await import(connectionString ? 'pg' : './example-pool.js')
const pool = new Pool({ connectionString })
pool.on('error', error => console.error(`an idle connection was lost: ${error.message}`))
await createStock(pool, 3)

const locks = new Locks()
const sales = await Promise.all([1, 2, 3, 4, 5].map(async buyer => {
  const isSold = await buy(locks, pool)
  console.log(`buyer ${buyer}: ${isSold ? 'bought a seat' : 'sold out'}`)
  return isSold
}))
console.log(`${sales.filter(Boolean).length} seats sold`)

await pool.query('DROP TABLE stock')
await pool.end()
