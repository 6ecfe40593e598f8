// Runs a scheduled job on one instance, by the steps of docs/internals/protocol-once.md. It is built from leads, so
// the stand-in runs the same code.
'use strict'

const clock = require('./clock.cjs')
const { Busy, Misconfigured, Timeout, Unconfirmed, Unknown, messageOf } = require('./errors.cjs')
const { Lock, checkResult } = require('./lock.cjs')
const { MIN_LEAD_LEASE_SECONDS, makeRequest } = require('./request.cjs')
const { Round } = require('./round.cjs')
const timers = require('./timers.cjs')

/** @typedef {import('./transport.cjs').Request} Request */
/** @typedef {import('../index.cjs').OnceOptions} OnceOptions */
/** @typedef {(run: import('../index.cjs').Run) => unknown} Job */
/**
 * @typedef {object} Client What `once` needs of a Locks.
 * @property {(request: Request, signal: AbortSignal | undefined) => Promise<Lock>} take
 * @property {() => void} throwIfClosed
 * @property {(message: string) => void} warn
 * @property {import('./unsettled-rounds.cjs').UnsettledRounds} unsettledRounds
 */

const DEFAULT_WINDOW_SECONDS = 50
const NAME_LEASE_SECONDS = 30
/** Only a mark has a longer lease. */
const MAX_LEASE_SECONDS = 250
const RETRY_PAUSE_MS = 25

const STILL_TAKEN = 'the key is still taken, probably by an earlier call on this machine that has crashed or exited: ' +
  'try again when its lease has ended'

const ignore = () => {}

/**
 * Resolves to whether the job ran here.
 * @param {string} name
 * @param {OnceOptions} options
 * @param {Job} job
 * @param {Client} client
 */
async function runOnce(name, options, job, client) {
  const call = new OnceCall(name, options, job, client)
  try {
    return await call.takeSteps()
  } finally {
    await call.endRound()
  }
}

class OnceCall {
  #name
  #options
  #job
  #client
  #round
  #began = clock.now()
  /** In seconds. The default becomes shorter if the cluster grants no lease that long. */
  #window
  /** @type {Lock | undefined} The lead of the round's key, once it is granted. */
  #roundLead
  /** @type {Lock | undefined} The lead of the name, once it is granted. */
  #nameLead
  /** An earlier call of this client may still hold the round or the name, so only a mark counts as a holder. */
  #needsMark
  #hasStarted = false
  /** The job has returned, and the lead of its name, if it has one, has lasted until then. */
  #hasSucceeded = false

  /**
   * @param {string} name
   * @param {OnceOptions} options
   * @param {Job} job
   * @param {Client} client
   */
  constructor(name, options, job, client) {
    // The round follows Date.now even if a test has faked it, because the program's scheduler does too.
    this.#round = new Round(name, options, Date.now())
    if (typeof job !== 'function') throw new TypeError('the last argument is the job: a function')
    this.#name = name
    this.#options = { ...options }
    this.#job = job
    this.#client = client
    this.#window = options.window ?? DEFAULT_WINDOW_SECONDS
    this.#needsMark = client.unsettledRounds.includes(this.#round.key)
  }

  /** How long one step keeps asking. */
  get #patienceMs() { return this.#window * 1000 / 4 }

  async takeSteps() {
    const roundLead = await this.#leadRound()
    if (!roundLead) return false
    if (this.#options.noOverlap) await this.#runAlone(roundLead)
    else await this.#runJob(roundLead, undefined)
    this.#hasSucceeded = this.#hasStarted
    return this.#hasSucceeded
  }

  /** Marks the round as done, or gives it back. If that fails, the lead of the round ends with its lease. */
  async endRound() {
    if (!this.#roundLead) return
    if (this.#hasSucceeded) return this.#markRound(this.#roundLead)
    if (this.#hasStarted && !this.#options.releaseOnFailure) await this.#pauseAfterFailure(this.#roundLead)
    if (this.#nameLead) await this.#release(this.#nameLead) // If its release has ended, this only reads the outcome.
    await this.#release(this.#roundLead)
  }

  /** @param {Lock} lead */
  async #release(lead) {
    try {
      await lead.release()
    } catch (error) {
      if (error instanceof Unconfirmed) this.#leaveUnsettled()
    }
  }

  /** Records that this call may hold a key after its end, so that a retry does not skip for that holder. */
  #leaveUnsettled() {
    const longestLease = Math.max(this.#options.window ?? DEFAULT_WINDOW_SECONDS, NAME_LEASE_SECONDS)
    this.#client.unsettledRounds.add(this.#round.key, longestLease)
  }

  /** @param {Lock} roundLead */
  async #markRound(roundLead) {
    try {
      await Lock.mark(roundLead, this.#round.markSeconds)
    } catch (error) {
      const warning = 'the round was not marked as done, so a late call may run the job again'
      this.#client.warn(`${this.#name}: ${warning}: ${messageOf(error)}`)
    }
  }

  /**
   * Keeps the round until the instances that are on time have asked, so that they skip a job that fails at once.
   * Closing the client aborts the signal of the lead too.
   * @param {Lock} roundLead
   */
  #pauseAfterFailure(roundLead) {
    const endAt = this.#began + Math.min(this.#window / 10, this.#options.round / 2) * 1000
    const { signal } = this.#options
    return pause(endAt - clock.now(), signal ? [roundLead.signal, signal] : [roundLead.signal])
  }

  /** Leads the round's key. Returns undefined if another client holds it. */
  async #leadRound() {
    const isDefaultLease = this.#options.window === undefined
    const lease = Math.max(this.#window, MIN_LEAD_LEASE_SECONDS)
    const request = makeRequest(this.#round.key, { wait: 0, lease }, true)
    const roundLead = await this.#retry({ ...request, isDefaultLease, isOfRound: true })
    if (!roundLead) return undefined
    this.#roundLead = roundLead
    if (isDefaultLease) this.#window = roundLead.left
    if (clock.now() - this.#began <= this.#patienceMs) return roundLead
    this.#client.throwIfClosed()
    // The window of another instance may have ended unnoticed in the meantime.
    throw new Busy(this.#describeFailure('the round was not granted within a quarter of the window'))
  }

  /**
   * Runs the job as the leader of its name. If an earlier run still leads, the job is skipped.
   * @param {Lock} roundLead
   */
  async #runAlone(roundLead) {
    const lead = await this.#retry(makeRequest(this.#name, { wait: 0 }, true))
    this.#nameLead = lead
    if (lead) await Lock.run(lead, () => this.#runJob(roundLead, lead))
    else this.#client.warn(`the job ${this.#name} was skipped, because an earlier run has not finished`)
  }

  /**
   * @param {Lock} roundLead
   * @param {Lock | undefined} lead of the name
   */
  async #runJob(roundLead, lead) {
    this.#options.signal?.throwIfAborted()
    this.#client.throwIfClosed()
    if (roundLead.left === 0) { // Another instance may have the round by now.
      throw new Busy(this.#describeFailure('the lead of its round was lost before it could start'))
    }
    if (lead?.left === 0) throw new Busy(this.#describeFailure('the lead of its name was lost before it could start'))
    Lock.keep(roundLead, { atExit: !this.#options.releaseOnFailure })
    const job = this.#job
    this.#hasStarted = true
    checkResult(await job(makeRun(this.#name, this.#round, roundLead, lead)))
  }

  /**
   * Repeats the attempt of one step until it is granted, or the patience is over. Returns undefined if a refusal proves
   * that another client holds the key.
   * @param {Request} request
   */
  async #retry(request) {
    const giveUpAt = clock.now() + this.#patienceMs
    /**
     * After it the holder may be an earlier attempt of this call, so skipping could mean that no instance runs the job.
     * @type {Unknown | undefined}
     */
    let lostAnswer
    const holderMinimum = this.#needsMark ? MAX_LEASE_SECONDS : 0
    for (;;) {
      this.#options.signal?.throwIfAborted()
      try {
        return await this.#client.take(request, this.#options.signal)
      } catch (error) {
        if (this.#options.signal?.aborted || error instanceof Unknown) this.#leaveUnsettled()
        this.#options.signal?.throwIfAborted()
        if (!isTemporary(error)) throw error
        if (!lostAnswer && error instanceof Timeout && error.left > holderMinimum) return undefined
        if (error instanceof Unknown) lostAnswer = error
        await pause(RETRY_PAUSE_MS, [])
        if (clock.now() >= giveUpAt) throw this.#errorOfStep(lostAnswer ?? error)
      }
    }
  }

  /**
   * The error is never a Timeout, which would say that another instance has the round.
   * @param {Timeout | Busy | Unknown} cause
   */
  #errorOfStep(cause) {
    const reason = cause instanceof Timeout ? STILL_TAKEN : cause.message
    const message = this.#describeFailure(reason)
    if (cause instanceof Unknown) return Object.assign(new Unknown(message, { cause }), { left: cause.left })
    return new Busy(message, { cause })
  }

  /** @param {string} reason */
  #describeFailure(reason) {
    return `${this.#name}: the job was not run here, and perhaps on no instance: ${reason}`
  }
}

/**
 * @param {string} name
 * @param {Round} round
 * @param {Lock} roundLead
 * @param {Lock | undefined} lead
 * @returns {import('../index.cjs').Run}
 */
function makeRun(name, round, roundLead, lead) {
  const neverAborted = new AbortController().signal
  return {
    name,
    round: new Date(round.start),
    token: (lead ?? roundLead).token,
    get left() { return lead ? lead.left : Infinity },
    get signal() { return lead ? lead.signal : neverAborted }
  }
}

/**
 * @param {unknown} error
 * @returns {error is Timeout | Busy | Unknown}
 */
function isTemporary(error) {
  if (error instanceof Busy) return !(error instanceof Misconfigured)
  return error instanceof Timeout || error instanceof Unknown
}

/**
 * Waits until the time has passed or one of the signals is aborted, and keeps the program running meanwhile.
 * @param {number} delayMs
 * @param {AbortSignal[]} signals
 */
async function pause(delayMs, signals) {
  if (delayMs <= 0 || signals.some(signal => signal.aborted)) return
  let end = ignore
  const ended = new Promise(resolve => { end = () => resolve(undefined) })
  const timer = timers.after(delayMs, end)
  for (const signal of signals) signal.addEventListener('abort', end)
  timers.keepAlive(1)
  await ended
  timers.keepAlive(-1)
  for (const signal of signals) signal.removeEventListener('abort', end)
  timer.cancel()
}

module.exports = { runOnce }
