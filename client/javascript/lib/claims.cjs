// The waits, locks and leads of one client, so that all of them can be ended at once.
'use strict'

/** @typedef {import('./claim.cjs').Claim} Claim */

/** Claims is a set. Each claim knows its place in the list, which costs a request less than a Set would. */
class Claims {
  isClosed = false
  /** @type {Claim[]} */
  #list = []
  /** @type {Map<string, Claim> | undefined} The holders by slot. A timeout makes it, and the next grant drops it. */
  #holders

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

  noteGrant() { this.#holders = undefined }

  /**
   * Reports whether this client holds what a claim has waited for.
   * @param {Claim} waiter
   */
  holds(waiter) {
    this.#holders ??= new Map(this.#list.filter(claim => claim.isHeld).map(claim => [claim.slot, claim]))
    return this.#holders.get(waiter.slot)?.isHeld ?? false
  }

  /** @param {(key: string) => Error} refusal makes the error of a wait */
  close(refusal) {
    this.isClosed = true
    for (const claim of [...this.#list]) claim.close(refusal)
  }
}

module.exports = { Claims }
