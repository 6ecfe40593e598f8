// Fencing on PostgreSQL through `pg`, and on MySQL through `mysql2` or `mariadb`.
// index.d.cts describes the exported names.
'use strict'

const { LockError } = require('./errors.cjs')
const sql = require('./fence-statements.cjs')

const MAX_TOKEN = 2n ** 63n - 1n
const MYSQL_MAX_KEY_BYTES = 255

// The SQLSTATE with which PostgreSQL refuses a savepoint outside of a transaction.
const NO_ACTIVE_TRANSACTION = '25P01'

// Bits of the status that MySQL sends with each result.
const IN_TRANSACTION = 1
const AUTOCOMMIT = 2

const UNFENCED = 'ticketing: ' +
  'this PostgreSQL role may share tables with the users of another ticketing_fence, which its check does ' +
  'not use. A stale token can then commit if both use the same key. Use one ticketing_fence, in a schema ' +
  'that is on every search_path. See client/fence/README.md#several-tables'
let warned = false

/** @typedef {{ query(...args: unknown[]): Promise<any>, info?: { status?: number } }} Connection */

class StaleToken extends LockError {
  static name = 'StaleToken'
  code = 'ERR_LOCK_STALE_TOKEN'
}

/** @param {string} dialect */
function schema(dialect) {
  if (dialect === 'postgresql') return sql.POSTGRES_SCHEMA
  if (dialect === 'mysql') return sql.MYSQL_SCHEMA
  throw new TypeError(`fence.schema takes 'postgresql' or 'mysql' (also for MariaDB), not ${String(dialect)}`)
}

/**
 * @param {any} connection
 * @param {string} key
 * @param {bigint} token
 */
async function check(connection, key, token) {
  if (typeof key !== 'string') throw new TypeError('fence.check takes the key as a string: pass lock.key')
  if (typeof token !== 'bigint') {
    throw new TypeError('fence.check takes the token as a bigint, because a Number would round it: pass lock.token')
  }
  if (token < 1n || token > MAX_TOKEN) throw new RangeError(`no server grants the token ${token}: pass lock.token`)

  if (!await raiseMark(connection, key, token)) {
    throw new StaleToken(`${key}: the fencing token ${token} is stale: ` +
      'the lock has been granted to somebody else since; roll back and stop')
  }
}

/**
 * Tells the drivers apart by their methods, and returns whether the database has accepted the token.
 * @param {any} connection
 * @param {string} key
 * @param {bigint} token
 */
function raiseMark(connection, key, token) {
  const has = (/** @type {string} */ method) => typeof connection?.[method] === 'function'
  if (has('getConnection') || typeof connection?.idleCount === 'number') {
    throw new TypeError('fence.check would protect nothing on a pool, which spreads queries over its connections. ' +
      'Take one connection with pool.connect() in pg or pool.getConnection() in mysql2 and mariadb, ' +
      'and begin a transaction on it.')
  }
  if (has('beginTransaction')) return raiseInMySql(has('promise') ? connection.promise() : connection, key, token)
  if (has('query') && has('escapeIdentifier')) return raiseInPostgres(connection, key, token)
  throw unknownDriver()
}

/**
 * @param {Connection} client
 * @param {string} key
 * @param {bigint} token
 */
async function raiseInPostgres(client, key, token) {
  try {
    // Not every version of pg tells whether a transaction is open, so ask the server.
    await client.query('SAVEPOINT ticketing_fence; RELEASE SAVEPOINT ticketing_fence')
  } catch (error) {
    const { code } = /** @type {{ code?: string }} */ (error)
    throw code === NO_ACTIVE_TRANSACTION ? noTransaction("client.query('BEGIN')") : error
  }
  const parameters = [key, String(token)]
  if ((await client.query(sql.POSTGRES_RAISE, parameters)).rowCount > 0) return true

  // Either the token is stale, or the database has several tables of marks.
  await client.query(sql.POSTGRES_PASS_PARAMETERS, parameters)
  await client.query(sql.POSTGRES_RAISE_ALL)
  const { rowCount } = await client.query(sql.POSTGRES_ACCEPTED)
  if (rowCount > 1 && !warned) {
    warned = true
    process.emitWarning(UNFENCED)
  }
  return rowCount > 0
}

/**
 * Reads the mark back, because MySQL's count of rows is the same for a stale token and for a repeated one.
 * @param {Connection} connection
 * @param {string} key
 * @param {bigint} token
 */
async function raiseInMySql(connection, key, token) {
  const size = Buffer.byteLength(key)
  if (size > MYSQL_MAX_KEY_BYTES) { // Outside of strict mode, MySQL would cut it to another key.
    throw new RangeError(`the key has ${size} bytes, and MySQL's table takes ${MYSQL_MAX_KEY_BYTES}`)
  }
  const result = await connection.query('DO 0')
  if (result?.[0]?.affectedRows !== 0 && result?.affectedRows !== 0) throw unknownDriver() // It wants a callback.
  const status = result[0]?.serverStatus ?? connection.info?.status // mysql2 has the first, and mariadb the second.
  if (status === undefined) throw unknownDriver()
  if ((status & AUTOCOMMIT) && !(status & IN_TRANSACTION)) throw noTransaction('connection.beginTransaction()')

  // Both values are only digits, so they go into the text, where no option for placeholders can affect them.
  const fill = (/** @type {string} */ statement) => statement
    .replace('?', `'${Buffer.from(key).toString('hex')}'`)
    .replace('?', String(token))
  await connection.query(fill(sql.MYSQL_RAISE))

  // These options override those of the connection. By default mysql2 would round the mark to a Number.
  // metaAsArray makes mariadb return what mysql2 returns.
  const typeCast = (/** @type {{ string(encoding: string): string }} */ field) => field.string('ascii')
  const options = { sql: fill(sql.MYSQL_READ), rowsAsArray: true, metaAsArray: true, nestTables: false, typeCast }
  const [rows] = await connection.query(options)
  return rows[0][0] === String(token)
}

function unknownDriver() {
  return new TypeError('fence.check takes a client of pg, a connection of mysql2, or a connection of mariadb with ' +
    'promises. If you have a promise, await it.')
}

/** @param {string} begin the call that begins a transaction */
function noTransaction(begin) {
  return new Error('fence.check would protect nothing, because no transaction is open. ' +
    `Call \`await ${begin}\` first, and then read, write and commit on the same connection.`)
}

module.exports = { fence: { check, schema, StaleToken } }
