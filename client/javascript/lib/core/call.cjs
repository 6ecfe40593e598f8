// A caller's wish for a lock, a lead or an extension, and the requests that are sent for it.
'use strict'

const { MAX_LEAD_AGE_MS, MAX_WAIT_MS, Op, RECALL_TOKEN } = require('./wire.cjs')

/** @typedef {import('./releases.cjs').Grant} Grant */
/**
 * @typedef {object} Terms
 * @property {string} key
 * @property {number} waitMs
 * @property {number} leaseMs
 * @property {number} shortestLeaseMs to which the lease may be cut, if the domain grants no longer one
 * @property {boolean} isLead
 * @property {number} ageMs how long a standby had waited before this call
 * @property {Grant} [extends] the lead to extend. An extension holds nothing, so it is never withdrawn or recalled.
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
/** The shortest time between two requests of a standby. */
const STANDBY_PAUSE_MS = 100
/** A standby that has waited so long may have vanished, so the server grants it only the short lease. */
const SHORT_AFTER_MS = 1000
const SHORT_LEASE_MS = 3000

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
    /** When the last attempt was sent, or else when the call began. */
    this.askedAt = now
    this.waitUntil = now + (terms.waitMs || TRY_FOR_MS)
    this.done = done
  }

  get keepsPlace() { return this.terms.waitMs > 0 && !this.terms.extends }

  /** When a standby may send its next request. */
  get repeatAt() { return this.askedAt + STANDBY_PAUSE_MS }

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
    if (this.terms.isLead && !this.terms.extends) {
      this.retryAt = Math.max(this.retryAt, this.repeatAt)
      this.hopAt = Math.max(this.hopAt, this.repeatAt)
    }
    this.refusal = refusal
    this.refuser = refuser
  }

  /** @param {number} now */
  deliver(now) {
    if (this.result) this.done(this.result, now)
  }
}

/** Attempt is one acquire or extension. It is sent once, under an owner of its own. */
class Attempt {
  /** When to recall it on another connection, once it has been withdrawn. */
  recallAt = Infinity

  /**
   * Encodes the request.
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
    this.isLead = terms.isLead
    this.isExtension = terms.extends !== undefined
    this.high = high
    this.low = low
    this.sentAt = now
    this.leaseMs = Math.max(terms.shortestLeaseMs, Math.min(terms.leaseMs, session.longestLeaseMs))
    // An acquire that may wait is never sent as one that may not.
    const waitMs = call.keepsPlace ? Math.min(terms.waitMs, Math.max(1, Math.ceil(call.waitUntil - now))) : 0
    this.waitEnds = now + waitMs
    if (terms.extends) {
      session.out.extend(this, this.key, this.leaseMs, terms.extends)
      return
    }
    const waitedMs = call.keepsPlace ? Math.floor(terms.ageMs + now - call.began) : 0
    const ageMs = Math.min(waitedMs, terms.isLead ? MAX_LEAD_AGE_MS : MAX_WAIT_MS)
    session.out.acquire(terms.isLead ? Op.LEAD : Op.ACQUIRE, this, this.key, waitMs, this.leaseMs, ageMs)
  }

  /** An extension holds nothing, so nobody needs its answer after the end of its call. */
  get replyBy() {
    const replyBy = this.waitEnds + REPLY_PATIENCE_MS
    return this.isExtension && this.call ? Math.min(replyBy, this.call.waitUntil) : replyBy
  }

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
    const { key, high, low, sentAt, isExtension } = this
    const isShort = this.isLead && !isExtension && waitedMs >= SHORT_AFTER_MS
    const leaseMs = isShort ? SHORT_LEASE_MS : this.leaseMs
    const waited = isExtension ? 0 : Math.min(waitedMs, now - sentAt)
    const deadline = sentAt + waited + leaseMs - (DEADLINE_MARGIN_MS + leaseMs / 100 + waited / 1000)
    return { key, high, low, token, domain, leaseMs, deadline, isShort }
  }

  /** @returns {Grant} */
  possibleGrant() {
    const { key, high, low, leaseMs } = this
    return { key, high, low, token: RECALL_TOKEN, domain: '', leaseMs, deadline: -Infinity, isShort: false }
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

exports.MIN_PAUSE_MS = MIN_PAUSE_MS
exports.Attempt = Attempt
exports.Call = Call
