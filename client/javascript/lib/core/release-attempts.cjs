// Decides what N means for a release that was sent more than once: "A repeated release" in docs/internals/protocol.md.
//
// N says that the grant is gone, and not who has ended it. If one of our own attempts did, the holder had its lock to
// the end. Otherwise the lock was taken away, and the holder must be told. A server answers the attempts on one
// connection in order, so the client has to guess only if an answer is lost.
'use strict'

/** @typedef {import('./session.cjs').Session} Session */

/** ReleaseAttempts has the attempts of one release that were left before their answers came. */
class ReleaseAttempts {
  /** An attempt was answered N, so no further one is sent. */
  isGone = false
  /** A lost attempt would explain that N. */
  isExcusable = false
  /** @type {Session[]} The connection of each attempt that may still be answered, oldest first. */
  #open = []
  /** An attempt may have taken effect, and its answer will not come. */
  #isLost = false
  /** The lost attempt was the oldest one, so no open attempt counts as the first. */
  #isFirstLost = false

  /** @param {Session} session */
  add(session) { this.#open.push(session) }

  /**
   * Takes an N.
   * @param {Session} session
   * @param {boolean} isRunning the lease cannot have ended by itself
   */
  notHeld(session, isRunning) {
    const answersFirst = !this.#isFirstLost && this.#open[0] === session
    if (!this.isGone) this.isExcusable = isRunning
    if (answersFirst) this.isExcusable = false
    this.isGone = true
    this.#open = this.#open.filter(other => other !== session) // Later attempts there find the grant gone too.
  }

  /**
   * Takes a B or an E, and reports whether an open attempt was sent on that session.
   * @param {Session} session
   * @param {boolean} isBusy only B promises that the attempt had no effect
   */
  refused(session, isBusy) {
    const index = this.#open.indexOf(session)
    if (index < 0) return false
    this.#open.splice(index, 1)
    this.#isLost ||= !isBusy
    this.#isFirstLost ||= !isBusy && index === 0
    return true
  }

  /**
   * Returns the outcome after an N, or undefined while other answers are worth waiting for.
   * @param {boolean} isOverdue
   */
  conclude(isOverdue) {
    const awaited = isOverdue ? [] : this.#open.filter(session => session.peer.session === session)
    this.#isLost ||= awaited.length < this.#open.length
    this.#isFirstLost ||= awaited[0] !== this.#open[0]
    this.#open = awaited
    if (awaited.length > 0) return undefined
    return this.#isLost && this.isExcusable ? 'released' : 'not-held'
  }
}

exports.ReleaseAttempts = ReleaseAttempts
