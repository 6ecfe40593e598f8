// Sees calls through: sends their requests, asks again within the wait, and leaves no acquire behind.
'use strict'

const { Busy, Invalid, Misconfigured, answerLost, timedOut } = require('../errors.cjs')
const { MIN_PAUSE_MS, Attempt, Call } = require('./call.cjs')
const { OwnerTable } = require('./table.cjs')
const { Op, RECALL_TOKEN, WITHDRAWAL_TOKEN } = require('./wire.cjs')

/** @typedef {import('./session.cjs').Session} Session */

/** The most calls that wait at a time. */
const MAX_CALLS = 1 << 16
/** How long a withdrawn acquire may stay unanswered before it is recalled on another connection. */
const WITHDRAWAL_PATIENCE_MS = 1000

class Acquires {
  #broker
  /** @type {Call[]} Some of them may have been cancelled. */
  #unsent = []
  /** Whether #unsent is in the order in which the calls were made. */
  #isSorted = true
  /** @type {OwnerTable<Attempt>} Those in flight. */
  #attempts = new OwnerTable()
  #made = 0
  #open = 0

  /** @param {import('./broker.cjs').Broker} broker */
  constructor(broker) {
    this.#broker = broker
  }

  get isIdle() { return this.#open === 0 }

  /**
   * @param {import('./wire.cjs').Owner} owner
   * @param {Session} session
   */
  isInFlight(owner, session) { return this.#attempts.get(owner.low)?.session === session }

  /**
   * @param {import('./call.cjs').Terms} terms
   * @param {number} now
   * @param {Call['done']} done
   */
  start(terms, now, done) {
    const call = new Call(terms, ++this.#made, now, done)
    if (++this.#open > MAX_CALLS && !terms.extends) {
      this.#finish(call, new Busy(`${terms.key}: this program waits for ${MAX_CALLS} locks already`))
      return call
    }
    this.#unsent.push(call)
    const { routing } = this.#broker
    if (!routing.route) this.#broker.sweepBy(routing.isRefusedEverywhere ? now : call.waitUntil)
    return call
  }

  /**
   * Ends a call without a result, unless it has one already.
   * @param {Call} call
   * @param {number} now
   */
  cancel(call, now) {
    if (call.isOver) return
    if (call.attempt?.isExtension) this.#forget(call.attempt)
    else if (call.attempt) this.#withdraw(call.attempt, now)
    this.#finish(call, undefined)
  }

  /**
   * Withdraws and recalls every acquire, because the program ends and reads no more answers.
   * @param {number} now
   */
  abandonAll(now) {
    this.#unsent = []
    for (const attempt of this.#attempts.values()) {
      if (attempt.isExtension) continue
      if (attempt.call) this.cancel(attempt.call, now)
      attempt.session.out.release(attempt, attempt.key, RECALL_TOKEN)
    }
  }

  /** Fails the calls that are still open when the client has closed. They ask for marks. */
  giveUpAll() {
    const sent = this.#attempts.values().map(attempt => attempt.call)
    for (const call of [...this.#unsent, ...sent]) {
      if (call && !call.isOver) this.#finish(call, new Busy(`${call.terms.key}: the client is closed`))
    }
  }

  /**
   * Encodes the acquires that are due. Waiters for one key leave in the order of their calls.
   * @param {Session} route
   * @param {number} now
   */
  dispatch(route, now) {
    if (this.#unsent.length === 0) return
    if (!this.#isSorted) this.#unsent.sort((a, b) => a.number - b.number)
    this.#isSorted = true
    const isOpen = !this.#broker.routing.hasTwoDomains
    const calls = this.#unsent
    this.#unsent = []
    /** @type {Set<string> | undefined} The keys of the waiters that stay behind. */
    let stalledKeys
    for (const call of calls) {
      if (call.isOver) continue
      const { key } = call.terms
      const isBehind = call.keepsPlace && stalledKeys?.has(key)
      const hasRoom = route.inFlight < route.maxInFlight || call.terms.extends
      if (isOpen && !isBehind && hasRoom && this.#maySend(call, route, now)) {
        this.#send(call, route, now)
        continue
      }
      this.#unsent.push(call)
      this.#broker.judgeBy(call.expiresAt(this.#broker.routing.isStarting))
      if (call.keepsPlace) (stalledKeys ??= new Set()).add(key)
    }
  }

  /**
   * Takes an A, T, B or E. Returns whether it answers an acquire.
   * @param {Session} session
   * @param {import('./wire.cjs').Reply} reply
   * @param {number} now
   */
  answer(session, reply, now) {
    const attempt = this.#attempts.get(reply.low)
    if (attempt?.session !== session || attempt.high !== reply.high) return false
    if (reply.op === Op.GRANTED && reply.token === 0n) throw new Error('the server sent a grant without a token')
    const { call, key } = attempt
    this.#forget(attempt)
    if (reply.op === Op.GRANTED) {
      this.#granted(attempt, attempt.grant(reply.token, reply.ms, this.#broker.routing.domain, now), now)
    } else if (reply.op === Op.ERROR && isWorthRepeating(attempt, reply.codeName)) {
      this.#lose(attempt, reply.reason, now)
    } else if (call && reply.op === Op.BUSY) {
      const advice = reply.ms > MIN_PAUSE_MS ? ` (retry after ${reply.ms / 1000} s)` : ''
      this.#retry(call, reply.reason + advice, session.peer.address, reply.ms, now)
    } else if (call) {
      const isTimeout = reply.op === Op.TIMEOUT
      this.#finish(call, isTimeout ? timedOut(key, reply.ms / 1000) : new Invalid(`${key}: ${reply.reason}`))
    }
    return true
  }

  /**
   * @param {Session} session
   * @param {string} reason
   * @param {Error} cause
   * @param {number} now
   */
  sessionEnded(session, reason, cause, now) {
    for (const attempt of this.#attempts.values()) {
      if (attempt.session !== session) continue
      if (attempt.call) attempt.call.cause = cause
      this.#forget(attempt)
      this.#lose(attempt, reason, now)
    }
  }

  /**
   * Ends the calls whose time is over.
   * @param {number} now
   */
  sweep(now) {
    const broker = this.#broker
    const { route, isStarting, isRefusedEverywhere, hasServed } = broker.routing
    const isHopeless = isRefusedEverywhere && !hasServed
    for (const call of this.#unsent) {
      if (call.isOver) continue
      if (isHopeless || broker.isDue(call.expiresAt(isStarting), now)) this.#finish(call, this.#failureOf(call, now))
    }
    this.#unsent = this.#unsent.filter(call => !call.isOver)

    for (const attempt of this.#attempts.values()) {
      const { call } = attempt
      const isOverdue = call && broker.isDue(attempt.replyBy, now)
      if (isOverdue && attempt.isExtension) {
        this.#forget(attempt)
        this.#lose(attempt, 'the server did not answer', now)
      } else if (isOverdue) {
        this.#withdraw(attempt, now)
        this.#finish(call, answerLost(attempt.key, secondsUntil(attempt.mayStandUntil(now), now)))
      } else if (route && route !== attempt.session && broker.isDue(attempt.recallAt, now)) {
        attempt.recallAt = Infinity
        broker.releases.startUnattended(attempt.possibleGrant(), attempt.mayStandUntil(now))
      }
    }
  }

  /**
   * @param {Call} call
   * @param {Session} route
   * @param {number} now
   */
  #maySend(call, route, now) {
    const mayBeCut = call.terms.shortestLeaseMs < call.terms.leaseMs
    if (mayBeCut && route.featurePings > 0) return false
    if (!call.refusal) return true
    if (now >= call.waitUntil || (call.recall && !call.recall.outcome)) return false
    return this.#broker.isDue(route.peer.address === call.refuser ? call.retryAt : call.hopAt, now)
  }

  /**
   * @param {Call} call
   * @param {Session} route
   * @param {number} now
   */
  #send(call, route, now) {
    const { random, releases } = this.#broker
    // Clones of one memory snapshot have the same random numbers, so the clock is mixed in.
    const nanos = now * 1e6
    const high = random.int32() ^ (nanos / 2 ** 32)
    let low = random.int32() ^ nanos
    while (low === 0 || this.#attempts.get(low) || releases.usesOwner(low)) low = random.int32() ^ nanos
    call.attempt = new Attempt(call, route, high, low, now)
    call.askedAt = now
    call.recall = undefined
    call.cause = undefined
    this.#attempts.add(call.attempt)
    if (!call.attempt.isExtension) route.inFlight++
  }

  /**
   * @param {Attempt} attempt
   * @param {import('./releases.cjs').Grant} grant
   * @param {number} now
   */
  #granted({ call, isExtension }, grant, now) {
    if (call && isExtension) return this.#finish(call, grant)
    const { releases } = this.#broker
    if (call && now < grant.deadline) {
      releases.hold(grant)
      return this.#finish(call, grant)
    }
    const release = releases.startUnattended(grant, now + grant.leaseMs)
    if (!call) return
    call.recall = release
    this.#retry(call, 'the grant came too late to be used, and was given back', '', 0, now)
  }

  /**
   * Asks again after a request that will never be answered. An acquire is recalled first.
   * @param {Attempt} attempt
   * @param {string} reason
   * @param {number} now
   */
  #lose(attempt, reason, now) {
    const { call, session } = attempt
    if (call && attempt.isExtension) return this.#retry(call, reason, session.peer.address, 0, now)
    const recall = this.#broker.releases.startUnattended(attempt.possibleGrant(), attempt.mayStandUntil(now))
    if (!call) return
    call.recall = recall
    this.#retry(call, reason, session.peer.address, 0, now)
  }

  /**
   * @param {Call} call
   * @param {string} refusal
   * @param {string} refuser
   * @param {number} hintMs
   * @param {number} now
   */
  #retry(call, refusal, refuser, hintMs, now) {
    call.pause(refusal, refuser, hintMs, this.#broker.random.fraction(), now)
    this.#unsent.push(call)
    this.#isSorted = false
    this.#broker.judgeBy(call.waitUntil)
  }

  /**
   * @param {Attempt} attempt
   * @param {number} now
   */
  #withdraw(attempt, now) {
    attempt.call = undefined
    attempt.recallAt = now + WITHDRAWAL_PATIENCE_MS
    attempt.session.out.release(attempt, attempt.key, WITHDRAWAL_TOKEN)
    this.#broker.sweepBy(attempt.recallAt)
  }

  /** @param {Attempt} attempt */
  #forget(attempt) {
    this.#attempts.delete(attempt)
    if (!attempt.isExtension) attempt.session.inFlight--
    if (attempt.call) attempt.call.attempt = undefined
  }

  /**
   * Returns the error of a call whose wait has ended while it was unsent.
   * @param {Call} call
   * @param {number} now
   */
  #failureOf(call, now) {
    const { routing } = this.#broker
    const { key } = call.terms
    if (call.recall && call.mayHold) return answerLost(key, secondsUntil(call.recall.giveUpAt, now), call.cause)
    const reason = routing.obstacles() || call.refusal || 'earlier acquires of this program wait for the server'
    const cause = routing.lastError ?? call.cause
    return new (routing.isRefusedWhereAnswered ? Misconfigured : Busy)(`${key}: ${reason}`, { cause })
  }

  /**
   * @param {Call} call
   * @param {Call['result']} result
   */
  #finish(call, result) {
    this.#open--
    call.isOver = true
    call.result = result
    if (result) this.#broker.output.results.push(call)
  }
}

/**
 * Reports whether a request may be sent again after an E.
 * @param {Attempt} attempt
 * @param {string} codeName
 */
function isWorthRepeating(attempt, codeName) {
  return attempt.isExtension ? codeName === 'indeterminate' : !codeName.startsWith('invalid_')
}

/**
 * @param {number} end
 * @param {number} now
 */
function secondsUntil(end, now) {
  return Math.max(0, Math.ceil(end - now)) / 1000
}

exports.Acquires = Acquires
