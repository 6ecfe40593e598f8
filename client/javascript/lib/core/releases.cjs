// The grants that this client holds, and those that it is giving back.
'use strict'

const { ReleaseAttempts } = require('./release-attempts.cjs')
const { OwnerTable } = require('./table.cjs')
const { Op, RECALL_TOKEN } = require('./wire.cjs')

/** @typedef {import('./session.cjs').Session} Session */
/** @typedef {import('../transport.cjs').ReleaseOutcome} ReleaseOutcome */
/**
 * @typedef {object} Grant With RECALL_TOKEN it stands for whatever its owner may have been granted.
 * @property {string} key
 * @property {number} high of the owner
 * @property {number} low of the owner
 * @property {bigint} token
 * @property {string} domain
 * @property {number} leaseMs
 * @property {number} deadline the client's own, early end of the lease. An extension moves it
 * @property {boolean} isShort a standby was granted a short lease, which it must extend before it leads
 * @property {import('../transport.cjs').Listener} [holder] hears of it if the lease ends before the release
 * @property {boolean} [isLeft] it is left to its lease, so the end of the program does not release it
 */

/** How long a holder waits for the answer to its release. */
const RELEASE_PATIENCE_MS = 5000
/** How long N waits for an R on another connection, where a later attempt may have overtaken the first. */
const OVERTAKE_PATIENCE_MS = 250
/** The shortest pause after a refusal. */
const RETRY_PAUSE_MS = 100
/** Beyond this many releases, one that no caller waits for is left to its lease. */
const MAX_RELEASES = 1 << 16

class Release {
  /** @type {Session | undefined} The one on which it waits for an answer. */
  session
  retryAt = -Infinity
  /** @type {ReleaseOutcome | undefined} */
  outcome
  /** @type {ReleaseAttempts | undefined} Those that were left without an answer. */
  attempts

  /**
   * @param {Grant} grant
   * @param {number} giveUpAt
   * @param {((outcome: ReleaseOutcome, now: number) => void) | undefined} done
   */
  constructor(grant, giveUpAt, done) {
    this.grant = grant
    this.low = grant.low
    this.giveUpAt = giveUpAt
    this.done = done
  }

  /** Stops expecting the answer on its session, and remembers that it may still come. */
  leaveAttempt() {
    if (this.session) (this.attempts ??= new ReleaseAttempts()).add(this.session)
    this.session = undefined
  }

  /** @param {number} now */
  deliver(now) {
    if (this.outcome) this.done?.(this.outcome, now)
  }
}

class Releases {
  #broker
  /** @type {OwnerTable<Grant>} */
  #held = new OwnerTable()
  /** @type {OwnerTable<Release>} */
  #running = new OwnerTable()
  /** @type {Release[]} Of those, the ones without a session. */
  #unsent = []

  /** @param {import('./broker.cjs').Broker} broker */
  constructor(broker) {
    this.#broker = broker
  }

  get isIdle() { return this.#running.size === 0 }

  /** @param {number} low */
  usesOwner(low) { return Boolean(this.#held.get(low) ?? this.#running.get(low)) }

  /** @param {Grant} grant */
  hold(grant) { this.#held.add(grant) }

  /** @param {Grant} grant is left to its lease */
  forget(grant) { this.#held.delete(grant) }

  /** @param {number} now */
  holdsAny(now) { return this.#held.values().some(grant => now < grant.deadline) }

  /**
   * Gives back a grant for its holder.
   * @param {Grant} grant
   * @param {number} now
   * @param {Release['done']} done
   */
  start(grant, now, done) {
    this.#held.delete(grant)
    const release = new Release(grant, now + RELEASE_PATIENCE_MS, done)
    if (this.#running.get(grant.low)) return this.#report(release, 'not-held') // An old grant, whose owner was reused.
    this.#enlist(release)
  }

  /**
   * Gives back a grant that reached no caller, or recalls an acquire. It goes on until the lease would have ended.
   * @param {Grant} grant
   * @param {number} giveUpAt
   */
  startUnattended(grant, giveUpAt) {
    const running = this.#running.get(grant.low)
    if (running && grant.token === RECALL_TOKEN) return running
    if (running) this.#settle(running, 'unconfirmed') // A recall may have overtaken the acquire. The token is exact.
    const release = new Release(grant, giveUpAt, undefined)
    if (this.#running.size < MAX_RELEASES) this.#enlist(release)
    return release
  }

  /**
   * Asks the server to release the grants when the connection ends, because the program ends. Without a cluster
   * leader, they are left to their leases. Releases that wait for a retry become due.
   * @param {number} now
   */
  releaseAllAtClose(now) {
    const { route } = this.#broker.routing
    for (const grant of this.#held.values()) {
      if (route && !grant.isLeft) route.out.releaseAtClose(grant, grant.key, grant.token)
    }
    for (const release of this.#unsent) release.retryAt = now
  }

  /** Stops waiting for answers, because the client closes. */
  giveUpAll() {
    for (const release of this.#running.values()) this.#settle(release, 'unconfirmed')
  }

  /**
   * Encodes the releases that are due.
   * @param {Session} route
   * @param {number} now
   */
  dispatch(route, now) {
    if (this.#unsent.length === 0) return
    const unsent = this.#unsent
    this.#unsent = []
    for (const release of unsent) {
      const { grant } = release
      if (release.outcome || release.attempts?.isGone) continue
      // While an acquire is in flight on a connection, its owner names nothing else there.
      if (!this.#broker.isDue(release.retryAt, now) || this.#broker.acquires.isInFlight(grant, route)) {
        this.#unsent.push(release)
        continue
      }
      release.session = route
      route.out.release(grant, grant.key, grant.token)
    }
  }

  /**
   * Has releases sent again whose session has ended or does not lead.
   * @param {(session: Session) => boolean} isUseless
   */
  takeFrom(isUseless) {
    for (const release of this.#running.values()) {
      if (!release.session || !isUseless(release.session)) continue
      release.leaveAttempt()
      this.#requeue(release)
    }
  }

  /**
   * Takes an R, N, B or E.
   * @param {Session} session
   * @param {import('./wire.cjs').Reply} reply
   * @param {number} now
   */
  answer(session, reply, now) {
    const release = this.#running.get(reply.low)
    if (release?.grant.high !== reply.high) return
    const { grant } = release
    if (reply.op === Op.RELEASED || reply.op === Op.NOT_HELD) {
      if (reply.token !== grant.token) return
      if (reply.op === Op.RELEASED) this.#settle(release, 'released')
      else this.#notHeld(release, session, now)
    } else if (release.attempts?.refused(session, reply.op === Op.BUSY)) {
      if (release.attempts.isGone) this.#maybeConclude(release, now)
    } else if (release.session === session) {
      if (reply.op === Op.ERROR) { // B promises that this attempt had no effect, and E does not.
        release.leaveAttempt()
        release.attempts?.refused(session, false)
      }
      release.retryAt = now + Math.max(RETRY_PAUSE_MS, reply.ms)
      this.#requeue(release)
    }
  }

  /**
   * @param {number} now
   * @param {boolean} mayJudge
   */
  sweep(now, mayJudge) {
    for (const grant of this.#held.values()) {
      if (now < grant.deadline) continue
      this.#held.delete(grant)
      this.#broker.output.results.push({ deliver: () => grant.holder?.ended('not-held') })
    }
    if (!mayJudge) return
    for (const release of this.#running.values()) {
      if (release.attempts?.isGone) this.#maybeConclude(release, now)
      else if (this.#broker.isDue(release.giveUpAt, now)) this.#settle(release, 'unconfirmed')
    }
    this.#unsent = this.#unsent.filter(release => !release.outcome)
  }

  /**
   * @param {Release} release
   * @param {Session} session on which N came
   * @param {number} now
   */
  #notHeld(release, session, now) {
    const { attempts } = release
    const { deadline, domain } = release.grant
    if (!attempts || !release.done) return this.#settle(release, 'not-held')
    release.leaveAttempt()
    attempts.notHeld(session, now < deadline && domain === this.#broker.routing.domain)
    if (!attempts.isExcusable) release.giveUpAt = Math.min(release.giveUpAt, now + OVERTAKE_PATIENCE_MS)
    this.#maybeConclude(release, now)
  }

  /**
   * @param {Release} release that was answered N
   * @param {number} now
   */
  #maybeConclude(release, now) {
    const outcome = release.attempts?.conclude(this.#broker.isDue(release.giveUpAt, now))
    if (outcome) this.#settle(release, outcome)
  }

  /** @param {Release} release */
  #enlist(release) {
    this.#running.add(release)
    this.#unsent.push(release)
    this.#broker.sweepBy(release.giveUpAt)
  }

  /** @param {Release} release */
  #requeue(release) {
    release.session = undefined
    this.#unsent.push(release)
  }

  /**
   * @param {Release} release
   * @param {ReleaseOutcome} outcome
   */
  #settle(release, outcome) {
    this.#running.delete(release)
    this.#report(release, outcome)
  }

  /**
   * @param {Release} release
   * @param {ReleaseOutcome} outcome
   */
  #report(release, outcome) {
    release.outcome = outcome
    if (release.done) this.#broker.output.results.push(release)
  }
}

exports.Release = Release
exports.Releases = Releases
