// The rule of docs/internals/protocol-lead.md: a leader holds two keys hand over hand.
'use strict'

const { Busy, Invalid, Misconfigured, Timeout } = require('../errors.cjs')

/** @typedef {import('./releases.cjs').Grant} Grant */
/** @typedef {import('../transport.cjs').ReleaseOutcome} ReleaseOutcome */

const CANDIDATE_LEASE_MS = 1000
const CANDIDATE_PAUSE_MS = 10
/** A deadline is early by a thousandth of the wait, so a much longer one would use up the candidate's lease. */
const MAX_CANDIDATE_WAIT_MS = 120_000
/** Before a longer wait, a candidate compares its full lease with the servers' limit. */
const MAX_UNCHECKED_WAIT_MS = 1000
/** Two limits for how long the answer "not held" to a release shows a gap. */
const ALWAYS = Infinity
const NEVER = -Infinity

/** Lead is one candidate and its tenure. At most one of its acquires is under way. */
class Lead {
  #broker
  #terms
  #listener
  #waitUntil
  /** @type {'campaigning' | 'leading' | 'lost' | 'ending'} It only moves forward. A lost lead keeps its key. */
  #phase = 'campaigning'
  /** 0 or 1: the key that is held, or else the one to wait for. */
  #index = 0
  /** @type {Grant | undefined} */
  #held
  /** @type {import('./call.cjs').Call | undefined} */
  #call
  /** When the next acquire is due. It is Infinity while one is under way. */
  #askAt
  /** Releases without an answer. */
  #releasing = 0
  /** @type {ReleaseOutcome} What the listener hears at the end. */
  #outcome = 'released'
  /** @type {Error | undefined} Why the lead was lost. */
  #cause

  /**
   * @param {import('./broker.cjs').Broker} broker
   * @param {import('./call.cjs').Terms} terms whose key is the name of the lead, and whose wait may be Infinity
   * @param {import('../transport.cjs').Listener} listener
   * @param {number} now
   */
  constructor(broker, terms, listener, now) {
    this.#broker = broker
    this.#terms = terms
    this.#listener = listener
    this.#waitUntil = now + terms.waitMs
    this.#askAt = now
    broker.leads.add(this)
    this.tick(now)
  }

  /**
   * Does what is due.
   * @param {number} now
   */
  tick(now) {
    this.#checkDeadline(now)
    if (!this.#broker.isDue(this.#askAt, now)) return
    if (this.#held) return this.#askForOtherKey(Math.ceil(this.#held.deadline - now), now)
    const waitMs = Math.min(Math.max(Math.ceil(this.#waitUntil - now), 1), MAX_CANDIDATE_WAIT_MS)
    this.#ask({
      key: this.#key(this.#index),
      waitMs: this.#terms.waitMs === 0 ? 0 : waitMs,
      leaseMs: CANDIDATE_LEASE_MS,
      shortestLeaseMs: CANDIDATE_LEASE_MS,
      leadLeaseMs: waitMs > MAX_UNCHECKED_WAIT_MS ? this.#terms.shortestLeaseMs : 0,
      tellsAge: false
    }, now)
  }

  /**
   * Gives everything back. The work has ended, or will never begin.
   * @param {number} now
   */
  end(now) {
    if (this.#phase === 'ending') return
    this.#checkDeadline(now)
    if (this.#held) this.#release(this.#held, this.#phase === 'leading' ? ALWAYS : NEVER, now)
    this.#stop('ending', now)
  }

  /**
   * Leaves the held key to its lease. The tenure goes on until its deadline, which no longer moves.
   * @param {number} now
   */
  leave(now) {
    if (this.#held) this.#held.isLeft = true
    this.#stopAsking(now)
  }

  /** Says why the deadline has not moved on. */
  obstacle() {
    const { routing } = this.#broker
    const reason = routing.obstacles() || this.#call?.refusal || 'the event loop was blocked, or the server was silent'
    const cause = routing.lastError
    return new Error(`its lease ended before it could be extended: ${reason}`, cause && { cause })
  }

  /** @param {number} index */
  #key(index) { return `${this.#terms.key}#lead.${index}` }

  /**
   * @param {number} waitMs
   * @param {number} now
   */
  #askForOtherKey(waitMs, now) {
    this.#ask({ ...this.#terms, key: this.#key(1 - this.#index), waitMs, tellsAge: this.#phase === 'leading' }, now)
  }

  /**
   * @param {import('./call.cjs').Terms} terms
   * @param {number} now
   */
  #ask(terms, now) {
    this.#askAt = Infinity
    this.#call = this.#broker.acquires.start(terms, now, (result, then) => {
      this.#checkDeadline(then)
      if ('token' in result) this.#granted(result, then)
      else this.#refused(result, then)
    })
  }

  /**
   * @param {Grant} next
   * @param {number} now
   */
  #granted(next, now) {
    const last = this.#held
    if (this.#phase === 'lost' || this.#phase === 'ending' || last?.isLeft) return this.#release(next, NEVER, now)
    if (!last) {
      this.#held = next
      return this.#askForOtherKey(0, now)
    }
    if (now >= last.deadline || next.domain !== last.domain) {
      this.#release(next, NEVER, now)
      if (this.#phase === 'leading') return this.#lose(new Error('the server was restarted or replaced'), now)
      return this.#retry(new Busy(`${this.#terms.key}: the grant came too late to be used, and was given back`), now)
    }
    const wasLeading = this.#phase === 'leading'
    this.#phase = 'leading'
    this.#release(last, wasLeading ? ALWAYS : NEVER, now)
    this.#held = next
    this.#index = 1 - this.#index
    this.#askAt = next.deadline - next.leaseMs * 2 / 3
    this.#broker.sweepBy(this.#askAt)
    if (wasLeading) this.#listener.extended(next.deadline)
    else this.#listener.granted(next.token, next.deadline)
  }

  /**
   * @param {Error} error
   * @param {number} now
   */
  #refused(error, now) {
    if (this.#held?.isLeft) return
    if (this.#phase === 'campaigning') this.#retry(error, now)
    else if (this.#phase === 'leading' && error instanceof Invalid) this.#lose(error, now)
    else if (this.#phase === 'leading') this.#pause(now)
  }

  /**
   * Chooses where a candidate waits next, or gives up.
   * @param {Error} error
   * @param {number} now
   */
  #retry(error, now) {
    const refusedIndex = this.#held ? 1 - this.#index : this.#index
    if (this.#held) this.#release(this.#held, NEVER, now)
    this.#held = undefined
    // If only some nodes refuse this client, another node may still come back and serve it.
    const isLockedOut = error instanceof Misconfigured && this.#broker.routing.isRefusedEverywhere
    if (now >= this.#waitUntil || error instanceof Invalid || isLockedOut) {
      this.end(now)
      this.#listener.refused(error)
    } else if (error instanceof Timeout && error.left * 1000 > CANDIDATE_LEASE_MS) {
      // Only a leader has so long a lease.
      this.#index = refusedIndex
      this.#askAt = now
      this.tick(now)
    } else { // Candidates in both queues would keep both keys held for ever.
      this.#index = 0
      this.#pause(now)
    }
  }

  /** @param {number} now */
  #pause(now) {
    this.#askAt = now + CANDIDATE_PAUSE_MS
    this.#broker.sweepBy(this.#askAt)
  }

  /**
   * @param {Grant} grant
   * @param {number} showsGapUntil the answer "not held" before this time means that the tenure had a gap
   * @param {number} now
   */
  #release(grant, showsGapUntil, now) {
    this.#releasing++
    this.#broker.releases.start(grant, now, (outcome, then) => {
      this.#releasing--
      this.#checkDeadline(then)
      if (outcome === 'not-held' && then < showsGapUntil) {
        this.#lose(new Error('the server no longer had its key, as after a forced release'), then)
      } else if (outcome === 'unconfirmed' && this.#phase === 'leading' && then < grant.deadline) {
        this.#release(grant, grant.deadline, then) // The next change of keys needs this one.
      } else if (outcome === 'unconfirmed' && grant === this.#held && this.#outcome === 'released') {
        this.#outcome = outcome
      }
      if (this.#phase === 'ending' && this.#releasing === 0) this.#tellEnd()
    })
  }

  /** @param {number} now */
  #checkDeadline(now) {
    if (this.#phase !== 'leading' || !this.#held) return
    if (this.#broker.isDue(this.#held.deadline, now)) this.#lose(this.obstacle(), now)
  }

  /**
   * @param {Error} cause
   * @param {number} now
   */
  #lose(cause, now) {
    this.#cause ??= cause
    this.#outcome = 'not-held'
    if (this.#phase !== 'leading') return
    this.#stop('lost', now)
    // The listener runs the program's code, which must not see the broker in the middle of a step.
    this.#broker.output.results.push({ deliver: () => this.#tellEnd() })
  }

  #tellEnd() {
    this.#listener.ended(this.#outcome, this.#outcome === 'unconfirmed' ? this.#broker.routing.lastError : this.#cause)
  }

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
  }
}

module.exports = { Lead }
