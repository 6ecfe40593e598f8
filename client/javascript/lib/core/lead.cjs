// A lead is a lock that its holder extends. docs/internals/protocol-lead.md has the rule.
'use strict'

const { Busy, Invalid, Misconfigured, Timeout } = require('../errors.cjs')

/** @typedef {import('./releases.cjs').Grant} Grant */

/** The longest wait of one request. A deadline is early by a thousandth of the wait, which a short lease must cover. */
const MAX_STANDBY_WAIT_MS = 600_000
/** How long the client asks for a mark. */
const MARK_PATIENCE_MS = 5000

/** Lead is a standby, and then a leader. At most one of its calls is under way. */
class Lead {
  #broker
  #terms
  #listener
  #began
  /** @type {'standby' | 'leading' | 'lost' | 'ending'} It only moves forward. A lost lead keeps its key. */
  #phase = 'standby'
  /** @type {Grant | undefined} A standby has one only while it extends a short lease. */
  #grant
  /** @type {import('./call.cjs').Call | undefined} The one under way. */
  #call
  /** When the next call is due. It is Infinity while one is under way. */
  #askAt = Infinity
  /** When a standby may ask again at the earliest. */
  #repeatAt = -Infinity
  /** @type {Error | undefined} Why the last call of a standby failed, or why the lead was lost. */
  #error

  /**
   * @param {import('./broker.cjs').Broker} broker
   * @param {import('./call.cjs').Terms} terms whose wait may be Infinity
   * @param {import('../transport.cjs').Listener} listener
   * @param {number} now
   */
  constructor(broker, terms, listener, now) {
    this.#broker = broker
    this.#terms = terms
    this.#listener = listener
    this.#began = now
    broker.leads.add(this)
    this.#ask(now)
  }

  get isStandby() { return this.#phase === 'standby' }

  get #waitUntil() { return this.#began + this.#terms.waitMs }

  /**
   * Does what is due.
   * @param {number} now
   */
  tick(now) {
    this.#checkDeadline(now)
    if (!this.#broker.isDue(this.#askAt, now)) return
    this.#askAt = Infinity
    if (this.#grant) this.#extend(this.#grant, now)
    else if (now < this.#waitUntil) this.#ask(now)
    else this.#giveUp(now)
  }

  /**
   * Gives everything back. The work has ended, or will never begin.
   * @param {number} now
   */
  end(now) {
    if (this.#phase === 'ending') return
    this.#checkDeadline(now)
    const loss = this.#phase === 'lost' ? this.#error : undefined
    this.#stop('ending', now)
    if (!this.#grant) return
    this.#broker.releases.start(this.#grant, now, outcome => {
      if (loss || outcome === 'not-held') this.#listener.ended('not-held', loss ?? takenAway())
      else this.#listener.ended(outcome, outcome === 'unconfirmed' ? this.#broker.routing.lastError : undefined)
    })
  }

  /**
   * Leaves the lead to its lease. It goes on until its deadline, which no longer moves.
   * @param {number} now
   */
  leave(now) {
    this.keep()
    this.#stopAsking(now)
  }

  /** Keeps the end of the program from releasing the lead. */
  keep() {
    if (this.#grant) this.#grant.isLeft = true
  }

  /**
   * Ends the lead without a release. The broker keeps nothing of it.
   * @param {number} now
   */
  forget(now) {
    this.#stop('ending', now)
    if (this.#grant) this.#broker.releases.forget(this.#grant)
  }

  /**
   * Asks for the mark of a lead that has been forgotten. The longest lease of the cluster does not apply to a mark.
   * @param {number} leaseMs
   * @param {number} now
   * @param {(error?: Error) => void} done
   */
  mark(leaseMs, now, done) {
    const grant = /** @type {Grant} */ (this.#grant)
    const terms = { ...this.#terms, waitMs: MARK_PATIENCE_MS, leaseMs, shortestLeaseMs: leaseMs, extends: grant }
    this.#broker.acquires.start(terms, now, result => {
      if ('token' in result) done()
      else done(result instanceof Timeout ? takenAway() : result)
    })
  }

  /** Says why the deadline has not moved on. */
  obstacle() {
    const { routing } = this.#broker
    const reason = routing.obstacles() || this.#call?.refusal || 'the event loop was blocked, or the server was silent'
    const cause = routing.lastError
    return new Error(`its lease ended before it could be extended: ${reason}`, cause && { cause })
  }

  /** @param {number} now */
  #ask(now) {
    const ageMs = now - this.#began
    const waitMs = Math.min(Math.ceil(this.#terms.waitMs - ageMs), MAX_STANDBY_WAIT_MS)
    const call = this.#broker.acquires.start({ ...this.#terms, waitMs, ageMs }, now, (result, then) => {
      this.#call = undefined
      this.#repeatAt = call.repeatAt
      if ('token' in result) this.#granted(result, then)
      else if (this.#phase === 'standby') this.#retry(result, then)
    })
    this.#call = call
  }

  /**
   * @param {Grant} grant
   * @param {number} now
   */
  #granted(grant, now) {
    if (this.#phase === 'ending') return this.#broker.releases.start(grant, now, undefined)
    this.#grant = grant
    if (!grant.isShort) return this.#lead(grant, now)
    this.#askAt = now
    this.tick(now)
  }

  /**
   * @param {Grant} grant
   * @param {number} now
   */
  #extend(grant, now) {
    const terms = { ...this.#terms, waitMs: Math.ceil(grant.deadline - now), extends: grant }
    const call = this.#broker.acquires.start(terms, now, (result, then) => {
      this.#checkDeadline(then)
      if (this.#call !== call) return // The lead has ended, or was left to its lease.
      this.#call = undefined
      if (!('token' in result)) return this.#notExtended(result instanceof Timeout ? takenAway() : result, then)
      grant.leaseMs = result.leaseMs
      grant.deadline = Math.max(grant.deadline, result.deadline)
      this.#lead(grant, then)
    })
    this.#call = call
  }

  /**
   * Begins or goes on to lead, with a full lease.
   * @param {Grant} grant
   * @param {number} now
   */
  #lead(grant, now) {
    this.#planCall(grant.deadline - grant.leaseMs * 2 / 3)
    if (this.#phase === 'standby') {
      this.#phase = 'leading'
      this.#listener.granted(grant.token, grant.deadline)
    } else if (!this.#listener.extended(grant.deadline) && this.#phase === 'leading') {
      this.#notExtended(this.obstacle(), now)
    }
  }

  /** @param {number} now */
  #checkDeadline(now) {
    if (!this.#grant || this.#phase === 'lost' || this.#phase === 'ending') return
    if (this.#broker.isDue(this.#grant.deadline, now)) this.#notExtended(this.obstacle(), now)
  }

  /**
   * Ends a lead for good. A standby only gives its short lease back, and asks again.
   * @param {Error} cause
   * @param {number} now
   */
  #notExtended(cause, now) {
    if (this.#phase === 'leading') {
      this.#error = cause
      this.#stop('lost', now)
      this.#tell(() => this.#listener.ended('not-held', cause))
      return
    }
    this.#stopAsking(now)
    if (this.#grant) this.#broker.releases.start(this.#grant, now, undefined)
    this.#grant = undefined
    const message = `${this.#terms.key}: the grant could not be extended, and was given back: ${cause.message}`
    this.#retry(cause instanceof Invalid ? cause : new Busy(message, { cause }), now)
  }

  /**
   * Has a standby ask again, or give up.
   * @param {Error} error
   * @param {number} now
   */
  #retry(error, now) {
    this.#error = error
    // If only some nodes refuse this client, another node may still come back and serve it.
    const isLockedOut = error instanceof Misconfigured && this.#broker.routing.isRefusedEverywhere
    if (now >= this.#waitUntil || error instanceof Invalid || isLockedOut) this.#giveUp(now)
    else this.#planCall(Math.min(this.#repeatAt, this.#waitUntil))
  }

  /** @param {number} time */
  #planCall(time) {
    this.#askAt = time
    this.#broker.sweepBy(time)
  }

  /** @param {number} now */
  #giveUp(now) {
    this.#stop('ending', now)
    this.#tell(() => this.#listener.refused(/** @type {Error} */ (this.#error)))
  }

  /**
   * The listener runs the program's code, which must not see the broker in the middle of a step.
   * @param {() => void} deliver
   */
  #tell(deliver) { this.#broker.output.results.push({ deliver }) }

  /**
   * @param {'lost' | 'ending'} phase
   * @param {number} now
   */
  #stop(phase, now) {
    this.#phase = phase
    this.#broker.leads.delete(this)
    this.#stopAsking(now)
  }

  /** @param {number} now */
  #stopAsking(now) {
    this.#askAt = Infinity
    if (this.#call) this.#broker.acquires.cancel(this.#call, now)
    this.#call = undefined
  }
}

function takenAway() {
  return new Error('the server no longer had its key, as after a forced release')
}

exports.Lead = Lead
