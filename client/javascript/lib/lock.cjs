// The object that the holder of a lock or lead gets, and the block of work that runs under it.
'use strict'

const { NotHeld } = require('./errors.cjs')

/** @typedef {import('./claim.cjs').Claim} Claim */

// Node before 20.4 lacks this symbol, and so do the sandboxes of some test frameworks.
const asyncDispose = Symbol.asyncDispose ?? Symbol.for('nodejs.asyncDispose')

const ignore = () => {}

/** Lock is what the caller gets. index.d.cts describes it. */
class Lock {
  #claim

  /**
   * @param {Claim} claim
   * @param {string} key
   * @param {bigint} token
   */
  constructor(claim, key, token) {
    this.#claim = claim
    this.key = key
    this.token = token
  }

  get left() {
    const left = this.#claim.left()
    if (left === 0) this.#claim.hasToldEnd = true
    return left
  }

  get signal() { return this.#claim.signal() }

  release() { return this.#claim.release() }

  leaveToLease() { return this.#claim.leaveToLease() }

  [asyncDispose]() { return this.#claim.endBlock().catch(throwIfNotHeld) }

  /**
   * Calls work under a lock, and releases it unless the work has left it to its lease.
   * @template T
   * @param {Lock} lock
   * @param {(lock: Lock) => T | PromiseLike<T>} work
   */
  static async run(lock, work) {
    lock.#claim.working = true
    let result
    try {
      result = await work(lock)
      refuseLazyResult(result)
    } catch (error) { // It matters more than what becomes of the lock.
      await lock.#claim.endBlock().catch(ignore)
      throw error
    }
    await lock.#claim.endBlock().catch(throwIfNotHeld)
    return result
  }
}

/**
 * A generator, an iterator helper or an unread stream does its work only when it is consumed, which would be after the
 * release. Compilers make generators of plain objects, so this goes by the members.
 * @param {unknown} result
 */
function refuseLazyResult(result) {
  if (typeof result !== 'object' || result === null) return
  if (isGenerator(result)) {
    throw new TypeError('the work returned a generator, whose body would run after the release: iterate it inside ' +
      'the work, or call acquire and release inside the generator')
  }
  if (isUnreadStream(result)) {
    throw new TypeError('the work returned a stream, which would be read after the release: read it inside the work, ' +
      'or call acquire and release around its use')
  }
}

/**
 * The iterator of an array or a Map has no `return`, and computes nothing.
 * @param {object} result
 */
function isGenerator(result) {
  return 'next' in result && typeof result.next === 'function' && 'return' in result &&
    typeof result.return === 'function'
}

/**
 * A socket or an HTTP message is read from another program, so its work is not what the lock protects.
 * @param {object} result
 */
function isUnreadStream(result) {
  if (!('readableFlowing' in result) || 'write' in result || 'headers' in result) return false
  return result.readableFlowing === null && Reflect.get(result, 'readable') === true
}

/**
 * An unconfirmed release does no harm to work that has ended.
 * @param {unknown} error
 */
function throwIfNotHeld(error) {
  if (error instanceof NotHeld) throw error
}

module.exports = { Lock, asyncDispose, refuseLazyResult }
