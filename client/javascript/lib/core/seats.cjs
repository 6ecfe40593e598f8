// The addresses of the cluster's nodes. A client with few addresses learns them, to hear of the next cluster leader.
'use strict'

/** With so many, at least one node hears of each new cluster leader. */
const ENOUGH_ADDRESSES = 3
const MAX_SEATS = 5
/** The time from the first offer to the first question, so that a short program never asks. */
const LEARN_AFTER_MS = 2000
const LEARN_EVERY_MS = 5000

class Seats {
  /** @type {string[]} */
  #addresses = []
  /** @type {number | undefined} It is undefined until a node has offered the addresses. */
  #learnAt

  /** @param {number} configured how many addresses the client was given */
  constructor(configured) { this.learns = configured < ENOUGH_ADDRESSES }

  /** @param {string} address */
  has(address) { return this.#addresses.includes(address) }

  /**
   * Replaces the address of a seat. Returns false if there is no such seat.
   * @param {number} seat
   * @param {string} address
   */
  learn(seat, address) {
    if (seat < 1 || seat > MAX_SEATS) return false
    this.#addresses[seat - 1] = address
    return true
  }

  clear() { this.#addresses = [] }

  /**
   * Asks on each connection to a serving node if that is due, and returns when to call it again.
   * @param {import('./session.cjs').Session[]} sessions
   * @param {number} now
   */
  askNodes(sessions, now) {
    const offering = sessions.filter(session => session.serves && session.offersNodes)
    if (!this.learns || offering.length === 0) return Infinity
    this.#learnAt ??= now + LEARN_AFTER_MS
    if (now >= this.#learnAt) {
      for (const session of offering) session.out.nodes()
      this.#learnAt = now + LEARN_EVERY_MS
    }
    return this.#learnAt
  }
}

module.exports = { Seats }
