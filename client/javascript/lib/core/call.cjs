// A caller's wish for a lock, and the acquires that are sent for it.
'use strict'

const { MAX_WAIT_MS, RECALL_TOKEN } = require('./wire.cjs')

/** @typedef {import('./releases.cjs').Grant} Grant */
/**
 * @typedef {object} Terms
 * @property {string} key
 * @property {number} waitMs
 * @property {number} leaseMs
 * @property {number} shortestLeaseMs to which the lease may be cut, if the domain grants no longer one
 * @property {number} [leadLeaseMs] with which a standby will lead. If it is too long, it is sent, to be refused now.
 * @property {boolean} tellsAge it wants its place back after a change of leader
 */

/** How long a call with wait 0 looks for a node that serves. */
const TRY_FOR_MS = 1000
const MIN_PAUSE_MS = 50
const MAX_PAUSE_MS = 1000
/** How long after the end of its wait an acquire may stay unanswered. */
const REPLY_PATIENCE_MS = 10_000
/** How long a server may take to notice that a connection is silent. */
const ORPHAN_WAIT_MS = 20_000
const DEADLINE_MARGIN_MS = 50

/** Call is unsent, or has one attempt in flight, or is over. */
class Call {
  /** @type {Attempt | undefined} The one in flight. */
  attempt
  isOver = false
  /** @type {Grant | Error | undefined} */
  result

  /** Why the last attempt brought no grant; '' before the first. */
  refusal = ''
  /** @type {Error | undefined} What ended the connection of the last attempt. */
  cause
  /** The address of the node that refused it, and when that node may be asked again. */
  refuser = ''
  retryAt = -Infinity
  /** When another node may be asked. Two that refuse must not be asked in turn without a pause. */
  hopAt = -Infinity
  #pauseMs = MIN_PAUSE_MS
  /** @type {import('./releases.cjs').Release | undefined} Takes back what the last attempt may have been granted. */
  recall

  /**
   * @param {Terms} terms
   * @param {number} number its place among all calls
   * @param {number} now
   * @param {(result: Grant | Error, now: number) => void} done
   */
  constructor(terms, number, now, done) {
    this.terms = terms
    this.number = number
    this.began = now
    this.waitUntil = now + (terms.waitMs || TRY_FOR_MS)
    this.done = done
  }

  get keepsPlace() { return this.terms.waitMs > 0 && this.terms.tellsAge }

  /** An earlier attempt may hold the key. */
  get mayHold() { return this.recall !== undefined && (this.recall.outcome ?? 'unconfirmed') === 'unconfirmed' }

  /**
   * Returns when an unsent call fails. While connections are being opened, a short wait fares no worse than wait 0.
   * @param {boolean} isStarting
   */
  expiresAt(isStarting) {
    return isStarting && !this.refusal ? Math.max(this.waitUntil, this.began + TRY_FOR_MS) : this.waitUntil
  }

  /**
   * Plans the pause after an attempt that brought no grant.
   * @param {string} refusal
   * @param {string} refuser
   * @param {number} hintMs when the server wants to be asked again; 0 if it does not say
   * @param {number} jitter from 0 to 1
   * @param {number} now
   */
  pause(refusal, refuser, hintMs, jitter, now) {
    const delay = hintMs > 0 ? Math.max(hintMs, MIN_PAUSE_MS) : this.#pauseMs
    if (hintMs === 0) this.#pauseMs = Math.min(2 * this.#pauseMs, MAX_PAUSE_MS)
    const spread = Math.max(0, Math.min(delay, MAX_PAUSE_MS, this.waitUntil - now - delay)) / 2
    this.retryAt = now + delay + jitter * spread
    this.hopAt = this.refusal ? now + MIN_PAUSE_MS : now
    this.refusal = refusal
    this.refuser = refuser
  }

  /** @param {number} now */
  deliver(now) {
    if (this.result) this.done(this.result, now)
  }
}

/** Attempt is one acquire. It is sent once, under an owner of its own. */
class Attempt {
  /** When to recall it on another connection, once it has been withdrawn. */
  recallAt = Infinity

  /**
   * Encodes the acquire.
   * @param {Call} call
   * @param {import('./session.cjs').Session} session
   * @param {number} high
   * @param {number} low
   * @param {number} now read before the write
   */
  constructor(call, session, high, low, now) {
    const { terms } = call
    /** @type {Call | undefined} It has none once its caller has gone. */
    this.call = call
    this.session = session
    this.key = terms.key
    this.high = high
    this.low = low
    this.sentAt = now
    this.leaseMs = Math.max(terms.shortestLeaseMs, Math.min(terms.leaseMs, session.longestLeaseMs))
    if (terms.leadLeaseMs && terms.leadLeaseMs > session.longestLeaseMs) this.leaseMs = terms.leadLeaseMs
    // An acquire that may wait is never sent as one that may not.
    const waitMs = Math.min(terms.waitMs, Math.max(1, Math.ceil(call.waitUntil - now)))
    this.waitEnds = now + waitMs
    const ageMs = session.readsAge && call.keepsPlace ? Math.min(Math.floor(now - call.began), MAX_WAIT_MS) : 0
    session.out.acquire(this, this.key, waitMs, this.leaseMs, ageMs)
  }

  get replyBy() { return this.waitEnds + REPLY_PATIENCE_MS }

  /**
   * Returns the grant of an A. Its lease cannot end before the deadline: the node read the request after sentAt, and
   * granted it no earlier than waitedMs after that. The margin is for clocks that run at different rates.
   * @param {bigint} token
   * @param {number} waitedMs
   * @param {string} domain
   * @param {number} now
   * @returns {Grant}
   */
  grant(token, waitedMs, domain, now) {
    const { key, high, low, leaseMs, sentAt } = this
    const waited = Math.min(waitedMs, now - sentAt)
    const deadline = sentAt + waited + leaseMs - (DEADLINE_MARGIN_MS + leaseMs / 100 + waited / 1000)
    return { key, high, low, token, domain, leaseMs, deadline }
  }

  /** @returns {Grant} */
  possibleGrant() {
    const { key, high, low, leaseMs } = this
    return { key, high, low, token: RECALL_TOKEN, domain: '', leaseMs, deadline: -Infinity }
  }

  /**
   * Returns until when a grant may stand if no answer comes.
   * @param {number} now
   */
  mayStandUntil(now) {
    const grantedBy = Math.min(Math.max(now, this.waitEnds), now + ORPHAN_WAIT_MS)
    return grantedBy + this.leaseMs * 1.01 + DEADLINE_MARGIN_MS
  }
}

module.exports = { Attempt, Call }
