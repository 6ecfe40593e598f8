// The waits, locks and leads of one client, so that all of them can be ended at once.
'use strict'

/** @typedef {import('./claim.cjs').Claim} Claim */

/** A timeout searches only so many locks for its holder, or many timeouts would take quadratic time. */
const MAX_SEARCHED = 256

/** Claims is a set. Each claim knows its place in the list, which costs a request less than a Set would. */
class Claims {
  isClosed = false
  /** @type {Claim[]} */
  #list = []

  /**
   * @param {import('./log.cjs').Log} log of the client
   * @param {boolean} needsRealTime the leases run at a server, and not in the stand-in
   */
  constructor(log, needsRealTime) {
    this.log = log
    this.needsRealTime = needsRealTime
  }

  /** @param {Claim} claim */
  add(claim) {
    claim.place = this.#list.push(claim) - 1
  }

  /** @param {Claim} claim */
  delete(claim) {
    if (claim.place < 0) return
    const last = /** @type {Claim} */ (this.#list.pop())
    if (last !== claim) {
      last.place = claim.place
      this.#list[last.place] = last
    }
    claim.place = -1
  }

  /**
   * Reports whether this client holds what a claim has waited for.
   * @param {Claim} waiter
   */
  holds(waiter) {
    return this.#list.slice(0, MAX_SEARCHED).some(claim => claim.key === waiter.key && claim.isHeld)
  }

  /** @param {(key: string) => Error} refusal makes the error of a wait */
  close(refusal) {
    this.isClosed = true
    for (const claim of [...this.#list]) claim.close(refusal)
  }
}

exports.Claims = Claims
