// The transport of the stand-in: queues and leases inside this thread.
'use strict'

const clock = require('./clock.cjs')
const { timedOut } = require('./errors.cjs')
const timers = require('./timers.cjs')

/**
 * @typedef {object} Entry A holder, a waiter or a mark.
 * @property {import('./transport.cjs').Request} request
 * @property {import('./transport.cjs').Listener} listener
 * @property {number} deadline of a holder
 * @property {timers.Timer} [timer] ends the wait, and then the lease
 */

/** @param {() => void} action */
const soon = action => void Promise.resolve().then(action)

class Memory {
  /** @type {Map<string, Entry[]>} The holder of each key, and behind it the waiters. */
  #queues = new Map()
  /** Tokens are beyond the exact range of a Number, as those of a server may be. */
  #lastToken = 2n ** 53n

  /**
   * @param {import('./transport.cjs').Request} request
   * @param {import('./transport.cjs').Listener} listener
   * @returns {import('./transport.cjs').Handle}
   */
  start(request, listener) {
    /** @type {Entry} */
    const entry = { request, listener, deadline: 0 }
    const queue = this.#queues.get(request.key) ?? []
    this.#queues.set(request.key, queue)
    queue.push(entry)
    const timeOut = () => this.#timeOut(entry, queue[0])
    if (queue.length === 1) this.#grant(entry)
    else if (request.wait === 0) timeOut()
    else if (request.wait < Infinity) entry.timer = timers.after(request.wait * 1000, timeOut)
    const leave = () => {
      if (request.isLead && queue[0] === entry) this.#startLease(entry)
    }
    return {
      cancel: () => void this.#remove(entry),
      release: () => {
        const held = this.#remove(entry)
        soon(() => listener.ended(held ? 'released' : 'not-held'))
      },
      leave,
      forget: leave,
      mark: async seconds => {
        entry.request = { ...request, lease: seconds }
        leave()
      }
    }
  }

  /** @param {string} key */
  expire(key) {
    const holder = this.#queues.get(key)?.[0]
    if (holder) this.#endLease(holder)
    return holder !== undefined
  }

  /** Only marks and what was left to its lease are still here. */
  async close() {
    for (const [holder] of this.#queues.values()) holder.timer?.cancel()
    this.#queues.clear()
  }

  /** @param {Entry} entry */
  #grant(entry) {
    const token = ++this.#lastToken
    entry.timer?.cancel()
    if (entry.request.isLead) entry.deadline = Infinity
    else this.#startLease(entry)
    soon(() => entry.listener.granted(token, entry.deadline))
  }

  /** @param {Entry} holder */
  #startLease(holder) {
    const leaseMs = holder.request.lease * 1000
    holder.deadline = clock.now() + leaseMs
    holder.timer?.cancel()
    holder.timer = timers.after(leaseMs, () => this.#endLease(holder))
  }

  /**
   * @param {Entry} entry
   * @param {Entry} holder
   */
  #timeOut(entry, holder) {
    const left = Math.min(Math.max(0, holder.deadline - clock.now()) / 1000, holder.request.lease)
    this.#remove(entry)
    soon(() => entry.listener.refused(timedOut(entry.request.key, left)))
  }

  /** @param {Entry} holder */
  #endLease(holder) {
    holder.deadline = 0 // Its caller may not have heard of the grant yet.
    this.#remove(holder)
    holder.listener.ended('not-held')
  }

  /**
   * Takes an entry out of its queue, and reports whether it was there.
   * @param {Entry} entry
   */
  #remove(entry) {
    const queue = this.#queues.get(entry.request.key) ?? []
    const place = queue.indexOf(entry)
    if (place < 0) return false
    entry.timer?.cancel()
    queue.splice(place, 1)
    if (queue.length === 0) this.#queues.delete(entry.request.key)
    else if (place === 0) this.#grant(queue[0])
    return true
  }
}

exports.Memory = Memory
