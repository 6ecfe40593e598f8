// The AbortSignal of a lock.
'use strict'

const { events } = require('./builtins.cjs')
const { RECHECK_MS } = require('./clock.cjs')
const timers = require('./timers.cjs')

/**
 * @typedef {object} Lease
 * @property {() => number} left returns the seconds that are left, and calls `abort` if it finds that there are none
 * @property {boolean} working a callback of the program is running under the lock
 * @property {boolean} isUnattended the lock outlasts its block, so it must not keep the program running
 */

/** LeaseSignal aborts a signal at the end of a lease: by a timer, or as soon as somebody asks the signal. */
class LeaseSignal {
  #lease
  #controller = new AbortController()
  /** @type {timers.Timer | undefined} It runs while the lock is held. */
  #timer
  #keepsAlive = false

  /** @param {Lease} lease */
  constructor(lease) {
    this.#lease = lease
    this.signal = this.#controller.signal
    this.#overrideMembers()
  }

  /** Checks the deadline until it has passed, and keeps the program running while it may wait for the signal alone. */
  watch() {
    const left = this.#lease.left()
    if (left === 0) return
    this.#timer = timers.after(Math.min(left * 1000, RECHECK_MS), () => this.watch())
    this.#keepAlive(this.#lease.working || events.getEventListeners(this.signal, 'abort').length > 0)
  }

  stopWatching() {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#keepAlive(false)
  }

  stopKeepingAlive() { this.#keepAlive(false) }

  /** @param {Error} reason */
  abort(reason) {
    this.stopWatching()
    this.#controller.abort(reason)
  }

  /**
   * No timer runs while the program computes, or awaits only promises that are already resolved. So each question to
   * the signal reads the clock first.
   */
  #overrideMembers() {
    const { signal } = this
    const prototype = Object.getPrototypeOf(signal)
    const ask = (/** @type {string} */ name) => {
      this.#lease.left()
      return Reflect.get(prototype, name, signal)
    }
    const throwIfAborted = () => {
      if (ask('aborted')) throw ask('reason')
    }
    // A new listener must keep the program running at once, not from the next check of the deadline.
    const addEventListener = (/** @type {unknown[]} */ ...args) => {
      prototype.addEventListener.apply(signal, args)
      if (this.#timer) this.#keepAlive(true)
    }
    Object.defineProperties(signal, {
      aborted: { configurable: true, get: () => ask('aborted') },
      reason: { configurable: true, get: () => ask('reason') },
      throwIfAborted: { configurable: true, writable: true, value: throwIfAborted },
      addEventListener: { configurable: true, writable: true, value: addEventListener }
    })
  }

  /** @param {boolean} isAwaited */
  #keepAlive(isAwaited) {
    const isWanted = isAwaited && !this.#lease.isUnattended
    if (isWanted === this.#keepsAlive) return
    this.#keepsAlive = isWanted
    timers.keepAlive(isWanted ? 1 : -1)
  }
}

exports.LeaseSignal = LeaseSignal
