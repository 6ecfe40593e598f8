// One lock or lead as its caller sees it, from the request until the release.
'use strict'

const { getEventListeners, setMaxListeners } = require('node:events')
const clock = require('./clock.cjs')
const { NotHeld, Unconfirmed } = require('./errors.cjs')

/** @typedef {import('./transport.cjs').ReleaseOutcome} ReleaseOutcome */

/** How long a lost lead keeps its key, so that its work can stop before another begins. */
const LOST_LEAD_GRACE_MS = 1000

// Node before 20.4 lacks this symbol, and so do the sandboxes of some test frameworks.
const asyncDispose = Symbol.asyncDispose ?? Symbol.for('nodejs.asyncDispose')

const ignore = () => {}

/** Claim listens to the transport, and keeps the state that a Lock shows. */
class Claim {
  /** The caller's work is running under this lock. */
  working = false

  #request
  #handle
  #deadline = 0
  /** @type {'waiting' | 'cancelled' | 'held' | 'lost' | 'releasing' | 'over'} */
  #phase = 'waiting'
  /** The transport still has the grant, and was not asked to release it. */
  #owed = false
  /** @type {(lock: Lock) => void} */
  #resolve
  /** @type {(error: unknown) => void} */
  #reject
  #stopListening = ignore
  /** @type {Error | undefined} Why the lock was lost. */
  #loss
  /** @type {Promise<void> | undefined} */
  #release
  /** @type {(error?: Error) => void} */
  #settleRelease = ignore
  /** @type {AbortController | undefined} Made when the caller first asks for the signal. */
  #controller
  /** @type {NodeJS.Timeout | undefined} Checks the deadline while there is a signal. */
  #watch

  /**
   * @param {object} locks is kept from the garbage collector, which would close its transport
   * @param {import('./transport.cjs').Transport} transport
   * @param {import('./transport.cjs').Request} request
   * @param {AbortSignal | undefined} signal
   * @param {(lock: Lock) => void} resolve
   * @param {(error: unknown) => void} reject
   */
  constructor(locks, transport, request, signal, resolve, reject) {
    this.locks = locks
    this.#request = request
    this.#resolve = resolve
    this.#reject = reject
    this.#handle = transport.start(request, this)
    clock.keepAlive(1)
    if (signal) this.#cancelOn(signal)
  }

  /** @param {AbortSignal} signal */
  #cancelOn(signal) {
    const cancel = () => {
      this.refused(signal.reason)
      this.#handle.cancel()
    }
    try {
      setMaxListeners(0, signal) // One signal may end any number of waits.
    } catch {
      // Node refuses the signals of jsdom and of polyfills, which have no such limit.
    }
    signal.addEventListener('abort', cancel)
    this.#stopListening = () => signal.removeEventListener('abort', cancel)
  }

  /** @param {unknown} error */
  refused(error) {
    if (this.#phase !== 'waiting') return
    this.#endWait('cancelled')
    this.#reject(error)
  }

  /**
   * @param {bigint} token
   * @param {number} deadline
   */
  granted(token, deadline) {
    this.#owed = true
    if (this.#phase !== 'waiting') return this.#giveBack()
    this.#endWait('held')
    this.#deadline = deadline
    this.#resolve(new Lock(this, this.#request.key, token))
  }

  /** @param {number} deadline */
  extended(deadline) {
    if (this.left() > 0) this.#deadline = deadline // A lost lead stays lost.
  }

  /** @param {ReleaseOutcome} outcome */
  ended(outcome) {
    if (this.#phase === 'held') return this.#lose(outcome)
    if (this.#phase !== 'releasing') return
    this.#phase = 'over'
    clock.keepAlive(-1)
    this.#settleRelease(outcome === 'released' ? undefined : this.#errorOf(outcome))
  }

  /** Returns the seconds for which the lock is still held. It notices the end of the lease. */
  left() {
    if (this.#phase !== 'held') return 0
    const left = (this.#deadline - clock.now()) / 1000
    if (left > 0) return Math.min(left, this.#request.lease)
    this.#lose('not-held')
    return 0
  }

  signal() {
    this.left()
    if (this.#controller) return this.#controller.signal
    this.#controller = new AbortController()
    const { signal } = this.#controller
    if (this.#loss) this.#controller.abort(this.#loss)
    // A new listener must keep the program running at once, not from the next check of the deadline.
    const addListener = signal.addEventListener.bind(signal)
    Object.defineProperty(signal, 'addEventListener', {
      configurable: true,
      writable: true,
      value: (/** @type {Parameters<typeof addListener>} */ ...args) => {
        addListener(...args)
        this.#watch?.ref()
      }
    })
    this.#watchDeadline(signal)
    return signal
  }

  /** @returns {Promise<void>} */
  release() {
    this.left()
    if (this.#release) return this.#release
    if (this.#loss) {
      const late = clock.now() >= this.#deadline && !(this.#loss instanceof NotHeld)
      this.#release = Promise.reject(late ? this.#errorOf('not-held') : this.#loss)
      this.#release.catch(ignore)
    } else {
      this.#phase = 'releasing'
      this.#stopWatching()
      clock.keepAlive(1)
      this.#release = new Promise((resolve, reject) => {
        this.#settleRelease = error => {
          if (!error) return resolve()
          this.#release?.catch(ignore) // It is an error only for a caller that waits for it.
          reject(error)
        }
      })
    }
    this.#giveBack()
    return this.#release
  }

  /** @param {'held' | 'cancelled'} phase */
  #endWait(phase) {
    this.#phase = phase
    this.#stopListening()
    clock.keepAlive(-1)
  }

  /**
   * Keeps the program running while it may be waiting for the signal alone.
   * @param {AbortSignal} signal
   */
  #watchDeadline(signal) {
    const left = this.left()
    if (left === 0) return
    this.#watch = clock.after(Math.min(left * 1000, clock.RECHECK_MS), () => this.#watchDeadline(signal))
    if (this.working || getEventListeners(signal, 'abort').length > 0) this.#watch.ref()
  }

  #stopWatching() {
    clock.clearTimeout(this.#watch)
    this.#watch = undefined
  }

  /** @param {ReleaseOutcome} outcome */
  #lose(outcome) {
    this.#phase = 'lost'
    this.#loss = this.#errorOf(outcome)
    this.#stopWatching()
    if (this.#request.isLead) clock.after(LOST_LEAD_GRACE_MS, () => this.#giveBack())
    this.#controller?.abort(this.#loss)
  }

  #giveBack() {
    if (!this.#owed) return
    this.#owed = false
    this.#handle.release()
  }

  /** @param {ReleaseOutcome} outcome */
  #errorOf(outcome) {
    const { key, isLead } = this.#request
    if (outcome === 'unconfirmed') return new Unconfirmed(`${key}: release not confirmed; the lease ends the lock`)
    return new NotHeld(`${key}: ${isLead ? 'the lead was lost' : 'the lease ended'} before the release`)
  }
}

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

  get left() { return this.#claim.left() }

  get signal() { return this.#claim.signal() }

  release() { return this.#claim.release() }

  [asyncDispose]() { return this.release().catch(throwIfNotHeld) }

  /**
   * Calls work under a lock, and releases it.
   * @template T
   * @param {Lock} lock
   * @param {(lock: Lock) => T | PromiseLike<T>} work
   */
  static async run(lock, work) {
    lock.#claim.working = true
    let result
    try {
      result = await work(lock)
    } catch (error) { // It matters more than what becomes of the lock.
      await lock.release().catch(ignore)
      throw error
    }
    await lock.release().catch(throwIfNotHeld)
    return result
  }
}

/**
 * An unconfirmed release does no harm to work that has ended.
 * @param {unknown} error
 */
function throwIfNotHeld(error) {
  if (error instanceof NotHeld) throw error
}

module.exports = { Claim, Lock }
