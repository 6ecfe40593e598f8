// The client as a state machine. It has no socket, clock or randomness of its own. Each input comes with the
// time in milliseconds. What follows from it leaves through `output` and through each session's `out`.
'use strict'

const { Acquires } = require('./acquires.cjs')
const { Releases } = require('./releases.cjs')
const { Routing } = require('./routing.cjs')
const { FEATURES_OWNER, Op, Reply } = require('./wire.cjs')

/** @typedef {import('./session.cjs').Session} Session */
/**
 * @typedef {object} Random
 * @property {() => number} int32 for owners, which must not be guessed
 * @property {() => number} fraction from 0 to 1, for jitter
 */
/**
 * @typedef {object} Output
 * @property {import('./routing.cjs').Peer[]} dials each is answered by routing.connected or routing.failed
 * @property {{ session: Session, discard: boolean }[]} closes discard: the kernel must drop what it has not sent
 * @property {{ deliver(now: number): void }[]} results of calls and releases
 * @property {{ level: import('../log.cjs').Level, message: string }[]} notes for the log
 */

const MAX_SWEEP_INTERVAL_MS = 5000
/** A sweep that is so late shows that the event loop stood still. Replies may then be waiting unread. */
const STALL_MS = 250
/** How long no time limit is enforced after that, and how many times in a row. */
const REPRIEVE_MS = 1000
const MAX_REPRIEVES = 5
/** How long calls wait for a serving node before that is logged. No failover takes so long. */
const QUIET_OUTAGE_MS = 15_000

class Broker {
  /** @type {Output} */
  output = { dials: [], closes: [], results: [], notes: [] }
  /** @type {Set<import('./lead.cjs').Lead>} Standbys and leaders. */
  leads = new Set()
  /** @type {Acquires} */
  acquires = new Acquires(this)
  /** @type {Releases} */
  releases = new Releases(this)

  #reply = new Reply()
  #reprieveUntil = -Infinity
  #reprieves = 0
  /** @type {number | undefined} When an outage is logged. It is undefined while a node serves or no call waits. */
  #warnAt
  /** An outage has been logged since a node last served. */
  #warnedOfOutage = false

  /**
   * @param {string[]} addresses
   * @param {Random} random
   * @param {number} now
   * @param {{ isDefault?: boolean }} [options] isDefault says that the settings have no address
   */
  constructor(addresses, random, now, { isDefault = false } = {}) {
    this.random = random
    /** @type {Routing} */
    this.routing = new Routing(this, addresses, isDefault)
    /** When sweep must be called next. */
    this.sweepAt = now
  }

  /** A request waits for a node that serves. */
  get needsConnection() { return !this.routing.route && !(this.acquires.isIdle && this.releases.isIdle) }

  /** Every request has been answered, so closing the connections leaves nothing behind at a server. */
  get isSettled() {
    const { acquires, releases, routing } = this
    return acquires.isIdle && releases.isIdle && routing.sessions.every(session => session.inFlight === 0)
  }

  /**
   * Takes bytes that a session has read. It does not keep the buffer.
   * @param {Session} session
   * @param {Buffer} buffer
   * @param {number} length
   * @param {number} now
   */
  receive(session, buffer, length, now) {
    if (session.peer.session !== session) return
    session.readAt = now
    const bytes = session.partial ? Buffer.concat([session.partial, buffer.subarray(0, length)]) : buffer
    const end = session.partial ? bytes.length : length
    let start = 0
    try {
      for (let used; (used = this.#reply.decode(bytes, start, end)) > 0; start += used) {
        this.#handleReply(session, this.#reply, now)
      }
    } catch (error) {
      this.endSession(session, /** @type {Error} */ (error), now)
    }
    session.partial = start < end ? Buffer.from(bytes.subarray(start, end)) : undefined
  }

  /**
   * @param {Session} session
   * @param {Error} error
   * @param {number} now
   */
  endSession(session, error, now) {
    const { peer } = session
    if (peer.session !== session) return
    this.output.closes.push({ session, discard: session.inFlight > 0 })
    this.routing.failed(peer, error, now)
    this.releases.takeFrom(other => other === session)
    this.acquires.sessionEnded(session, `the connection to ${peer.address} ended: ${error.message}`, error, now)
  }

  /**
   * Encodes what can be sent. Leases count from now, so the bytes must be written afterwards.
   * @param {number} now
   */
  dispatch(now) {
    const { route } = this.routing
    if (!route) return
    this.releases.dispatch(route, now)
    this.acquires.dispatch(route, now)
  }

  /**
   * Does what is due because time has passed.
   * @param {number} now
   * @param {number} lateMs by how much the timer is overdue
   */
  sweep(now, lateMs) {
    if (lateMs > STALL_MS && this.#reprieves < MAX_REPRIEVES) {
      this.#reprieves++
      this.#reprieveUntil = now + REPRIEVE_MS
    }
    const mayJudge = now >= this.#reprieveUntil
    if (mayJudge) this.#reprieves = 0
    this.sweepAt = mayJudge ? now + MAX_SWEEP_INTERVAL_MS : this.#reprieveUntil
    this.routing.sweep(now, mayJudge)
    this.releases.sweep(now, mayJudge)
    for (const lead of this.leads) lead.tick(now)
    this.dispatch(now) // A call is sent at least once if it can be, however short its wait.
    if (mayJudge) this.acquires.sweep(now)
    this.#maybeWarnOfOutage(now)
  }

  /**
   * Withdraws what waits, and has what is held released when the connection ends, because the program ends.
   * @param {number} now
   */
  abandonAll(now) {
    this.acquires.abandonAll(now)
    this.releases.releaseAllAtClose(now)
    this.dispatch(now)
  }

  /**
   * @param {import('../log.cjs').Level} level
   * @param {string} message
   */
  note(level, message) { this.output.notes.push({ level, message }) }

  /** @param {number} time */
  sweepBy(time) {
    if (time < this.sweepAt) this.sweepAt = time
  }

  /** @param {number} limit gets a sweep as soon as it can be enforced */
  judgeBy(limit) { this.sweepBy(Math.max(limit, this.#reprieveUntil)) }

  /**
   * Reports whether a time has come. If not, there will be a sweep by then.
   * @param {number} time
   * @param {number} now
   */
  isDue(time, now) {
    if (now >= time) return true
    this.sweepBy(time)
    return false
  }

  /**
   * Logs once in each outage that calls have been waiting for a serving node.
   * @param {number} now
   */
  #maybeWarnOfOutage(now) {
    const { routing } = this
    const isServed = routing.route !== undefined && !routing.hasTwoDomains
    if (isServed) this.#warnedOfOutage = false
    if (isServed || this.#warnedOfOutage || routing.warnedOfRefusal || !this.#hasWaitingCall) {
      this.#warnAt = undefined
      return
    }
    this.#warnAt ??= now + QUIET_OUTAGE_MS
    if (!this.isDue(this.#warnAt, now)) return
    this.#warnedOfOutage = true
    this.note('warn', `still waiting, but no server that grants locks is reachable: ${routing.obstacles()}`)
  }

  /** A standby also waits between two of its requests. */
  get #hasWaitingCall() { return !this.acquires.isIdle || this.leads.values().some(lead => lead.isStandby) }

  /**
   * Throws if the stream cannot be trusted any more.
   * @param {Session} session
   * @param {Reply} reply
   * @param {number} now
   */
  #handleReply(session, reply, now) {
    switch (reply.op) {
      case Op.GRANTED:
      case Op.TIMEOUT:
        return this.acquires.answer(session, reply, now)
      case Op.RELEASED:
      case Op.NOT_HELD:
        return this.releases.answer(session, reply, now)
      case Op.NOTED:
        return
      case Op.MOVED:
        return this.routing.moved(session, reply.text, reply.token, now)
      case Op.NODE:
        return this.routing.learn(session, reply.code, reply.text, reply.token, now)
      case Op.PONG:
        if (reply.high !== FEATURES_OWNER.high || reply.low !== FEATURES_OWNER.low) return
        session.takeFeatures(reply.token)
        return this.sweepBy(now)
      default:
        if (reply.high === 0 && reply.low === 0) throw new Error(`the server says ${reply.reason}`)
        if (!this.acquires.answer(session, reply, now)) this.releases.answer(session, reply, now)
    }
  }
}

exports.Broker = Broker
