// A hash table by the low half of an owner, which is random.
//
// A Map would be slower. When keys come and go, it replaces its storage again and again, and the old storage points to
// the new. That keeps finished requests alive until the next full garbage collection.
'use strict'

/**
 * OwnerTable probes linearly, and is at most half full.
 * @template {{ low: number }} T
 */
class OwnerTable {
  size = 0
  /** @type {(T | undefined)[]} Its length is a power of two. */
  #slots = Array(64).fill(undefined)

  /** @param {number} low */
  get(low) { return this.#slots[this.#find(low)] }

  /** @param {T} entry whose owner is not in the table */
  add(entry) {
    if (2 * ++this.size > this.#slots.length) {
      const entries = this.values()
      this.#slots = Array(2 * this.#slots.length).fill(undefined)
      for (const old of entries) this.#slots[this.#find(old.low)] = old
    }
    this.#slots[this.#find(entry.low)] = entry
  }

  /** @param {T} entry is ignored if it is not in the table */
  delete(entry) {
    const slots = this.#slots
    const mask = slots.length - 1
    let hole = this.#find(entry.low)
    if (slots[hole] !== entry) return
    this.size--
    // A later entry moves into the hole if its search passes there.
    for (let at = (hole + 1) & mask, later; (later = slots[at]); at = (at + 1) & mask) {
      if (((at - later.low) & mask) < ((at - hole) & mask)) continue
      slots[hole] = later
      hole = at
    }
    slots[hole] = undefined
  }

  /** Returns a copy of the entries, in no particular order. */
  values() { return this.size === 0 ? [] : this.#slots.filter(entry => entry !== undefined) }

  /**
   * Returns the slot of an owner, or the free one where it belongs.
   * @param {number} low
   */
  #find(low) {
    const slots = this.#slots
    const mask = slots.length - 1
    let at = low & mask
    for (let entry; (entry = slots[at]) && entry.low !== low;) at = (at + 1) & mask
    return at
  }
}

exports.OwnerTable = OwnerTable
