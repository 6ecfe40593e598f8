// Runs a scheduled job on one instance, by the steps of docs/internals/protocol-once.md. It is built from locks and
// leads, so the stand-in runs the same code.
'use strict'

const clock = require('./clock.cjs')
const { Busy, Misconfigured, NotHeld, Timeout, Unknown } = require('./errors.cjs')
const { Lock, checkResult } = require('./lock.cjs')
const { makeRequest } = require('./request.cjs')
const { Round, limitUntil } = require('./round.cjs')
const timers = require('./timers.cjs')

/** @typedef {import('./transport.cjs').Request} Request */
/** @typedef {import('../index.cjs').OnceOptions} OnceOptions */
/** @typedef {(run: import('../index.cjs').Run) => unknown} Job */
/**
 * @typedef {object} Client What `once` needs of a Locks.
 * @property {(request: Request, signal: AbortSignal | undefined) => Promise<Lock>} take
 * @property {() => void} throwIfClosed
 * @property {(message: string) => void} warn
 */

const DEFAULT_WINDOW_SECONDS = 50
const RETRY_PAUSE_MS = 25
/** The lock has the round's key, so the lead needs another. */
const ROUND_LEAD_SUFFIX = '#lead.1'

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
    await call.maybeGiveBack()
  }
}

class OnceCall {
  #name
  #options
  #job
  #client
  #round
  /** In seconds. The default becomes shorter if the cluster grants no lease that long. */
  #window
  /** @type {Lock | undefined} The lock of the round's key, once it is granted. */
  #roundLock
  /** @type {Lock | undefined} The lead of the round, once it is won. */
  #roundLead
  /** The round stays taken when the call ends. */
  #keepsRound = false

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
  }

  /** How long one step keeps asking. */
  get #patienceMs() { return this.#window * 1000 / 4 }

  async takeSteps() {
    const lock = await this.#lockRound()
    if (!lock) return false

    this.#roundLead = await this.#retry(() => {
      const limit = limitUntil(this.#round.end, Date.now())
      const request = makeRequest(this.#round.key, { wait: 0, limit }, true)
      return { ...request, key: request.key + ROUND_LEAD_SUFFIX, isBackground: true }
    })
    if (!this.#roundLead) return false

    if (this.#options.noOverlap) return this.#runAlone(lock)
    await this.#runJob(lock, undefined)
    return true
  }

  /**
   * Releases the round unless it is to stay taken. The lead goes first: otherwise the next instance could lock the key,
   * find the lead still held, and skip the run. What cannot be released ends with its lease.
   */
  async maybeGiveBack() {
    if (this.#keepsRound) return
    await this.#roundLead?.release().catch(ignore)
    await this.#roundLock?.release().catch(ignore)
  }

  /** Locks the round's key for the window. Returns undefined if another client holds it. */
  async #lockRound() {
    const began = clock.now()
    const isDefaultLease = this.#options.window === undefined
    const request = makeRequest(this.#round.key, { wait: 0, lease: this.#window }, false)
    const lock = await this.#retry(() => ({ ...request, isDefaultLease, isWindow: true }))
    if (!lock) return undefined
    this.#roundLock = lock
    if (isDefaultLease) this.#window = lock.left
    if (clock.now() - began <= this.#patienceMs) return lock
    this.#client.throwIfClosed()
    // The window of another instance may have ended unnoticed in the meantime.
    throw new Busy(this.#describeFailure('the round was not granted within a quarter of the window'))
  }

  /**
   * Runs the job as the leader of its name. If an earlier run still leads, all instances are to skip this round.
   * @param {Lock} lock
   */
  async #runAlone(lock) {
    const lead = await this.#retry(() => makeRequest(this.#name, { wait: 0 }, true))
    if (lead) {
      await Lock.run(lead, () => this.#runJob(lock, lead))
      return true
    }
    await leave(lock)
    this.#keepsRound = true
    this.#client.warn(`the job ${this.#name} was skipped, because an earlier run has not finished`)
    return false
  }

  /**
   * @param {Lock} lock of the round's key
   * @param {Lock | undefined} lead of the name
   */
  async #runJob(lock, lead) {
    await leave(lock)
    this.#options.signal?.throwIfAborted()
    this.#client.throwIfClosed()
    if (lock.left === 0 && this.#roundLead?.left === 0) { // Another instance may have the round by now.
      throw new Busy(this.#describeFailure('the window ended before it could start'))
    }
    if (lead?.left === 0) throw new Busy(this.#describeFailure('the lead of its name was lost before it could start'))
    const job = this.#job
    this.#keepsRound = !this.#options.releaseOnFailure
    checkResult(await job(makeRun(this.#name, this.#round, lock, lead)))
    this.#keepsRound = true
  }

  /**
   * Repeats the attempt of one step until it is granted, or the patience is over. Returns undefined if a refusal proves
   * that another client holds the key.
   * @param {() => Request} nextRequest
   */
  async #retry(nextRequest) {
    const giveUpAt = clock.now() + this.#patienceMs
    /** The holder may be an earlier attempt of this call, so skipping could mean that no instance runs the job. */
    let isInDoubt = false
    /** @type {Unknown | undefined} */
    let lostAnswer
    for (;;) {
      const request = nextRequest()
      try {
        return await this.#client.take(request, this.#options.signal)
      } catch (error) {
        this.#options.signal?.throwIfAborted()
        if (!isTemporary(error)) throw error
        if (!isInDoubt && error instanceof Timeout && error.left > 0) return undefined
        if (error instanceof Unknown) lostAnswer = error
        isInDoubt ||= error instanceof Unknown || (error instanceof Busy && request.isLead)
        await pause()
        if (clock.now() >= giveUpAt) throw this.#errorOfStep(lostAnswer ?? error)
      }
    }
  }

  /**
   * The error is never a Timeout, which would say that another instance has the round.
   * @param {Timeout | Busy | Unknown} cause
   */
  #errorOfStep(cause) {
    const reason = cause instanceof Timeout ? 'its key is held, but perhaps not by another instance' : cause.message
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
 * @param {Lock} lock
 * @param {Lock | undefined} lead
 * @returns {import('../index.cjs').Run}
 */
function makeRun(name, round, lock, lead) {
  const neverAborted = new AbortController().signal
  return {
    name,
    round: new Date(round.start),
    token: (lead ?? lock).token,
    get left() { return lead ? lead.left : Infinity },
    get signal() { return lead ? lead.signal : neverAborted }
  }
}

/**
 * If the window has already ended, the lead of the round still protects it.
 * @param {Lock} lock
 */
async function leave(lock) {
  try {
    await lock.leaveToLease()
  } catch (error) {
    if (!(error instanceof NotHeld)) throw error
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

async function pause() {
  timers.keepAlive(1)
  await new Promise(resolve => timers.after(RETRY_PAUSE_MS, () => resolve(undefined)))
  timers.keepAlive(-1)
}

module.exports = { runOnce }
