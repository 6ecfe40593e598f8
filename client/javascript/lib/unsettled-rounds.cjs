// Keeps a retry of `once` from skipping for a grant that an earlier call of the same client has left behind.
'use strict'

const clock = require('./clock.cjs')

/** The round keys of the calls that have ended while they may still hold a key. */
class UnsettledRounds {
  /** @type {Map<string, number>} When the entry of each round key ends. */
  #ends = new Map()

  /**
   * @param {string} roundKey
   * @param {number} seconds
   */
  add(roundKey, seconds) {
    this.#ends.set(roundKey, Math.max(clock.now() + seconds * 1000, this.#ends.get(roundKey) ?? 0))
  }

  /**
   * It also drops the entries that have ended. Every call of `once` asks, so they do not pile up.
   * @param {string} roundKey
   */
  includes(roundKey) {
    const now = clock.now()
    for (const [key, end] of this.#ends) {
      if (end <= now) this.#ends.delete(key)
    }
    return this.#ends.has(roundKey)
  }
}

exports.UnsettledRounds = UnsettledRounds
