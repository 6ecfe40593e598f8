// What is known of one connection to a node that has proved itself.
'use strict'

const { Encoder, FEATURES_OWNER, MAX_LEASE_MS, NO_OWNER } = require('./wire.cjs')

const PING_AFTER_MS = 5000
const DEAD_AFTER_MS = 15_000

class Session {
  /** Requests that wait for the next write. */
  out = new Encoder()
  /** @type {Buffer | undefined} The beginning of a reply whose end has not come. */
  partial
  /** Acquires without an answer. Extensions do not count. */
  inFlight = 0
  offersNodes = false
  /** The term that the node has told with the addresses of the nodes. */
  term = 0n
  longestLeaseMs = MAX_LEASE_MS
  /** Pings for features without an answer. A default lease waits while there are any. */
  featurePings = 0
  /** The leader that the node has last named, or '' for none. */
  names = ''
  /** It was opened in a search for the leader that still goes on, so it is logged only for debugging. */
  searches = false

  /**
   * @param {import('./routing.cjs').Peer} peer
   * @param {import('./handshake.cjs').Welcome} welcome
   * @param {boolean} hasAlternatives the name that was dialled has other addresses too
   * @param {number} now
   */
  constructor(peer, welcome, hasAlternatives, now) {
    this.peer = peer
    this.serves = welcome.serves
    this.maxInFlight = welcome.maxInFlight
    this.hasAlternatives = hasAlternatives
    this.openedAt = now
    this.wroteAt = now
    this.readAt = now
    this.pingedAt = now
    this.askFeatures()
  }

  get deadAt() { return this.readAt + DEAD_AFTER_MS }

  askFeatures() {
    this.featurePings++
    this.out.ping(FEATURES_OWNER)
  }

  /** @param {bigint} features */
  takeFeatures(features) {
    this.featurePings = Math.max(0, this.featurePings - 1)
    this.offersNodes = (features & 4n) === 4n
    this.longestLeaseMs = Number(features >> 32n) || MAX_LEASE_MS
  }

  /**
   * Pings after a silence in either direction, and returns when to look again.
   * @param {number} now
   */
  maybePing(now) {
    const due = Math.min(this.wroteAt, Math.max(this.readAt, this.pingedAt)) + PING_AFTER_MS
    if (now < due) return due
    this.out.ping(NO_OWNER)
    this.pingedAt = now
    return now + PING_AFTER_MS
  }
}

exports.Session = Session
