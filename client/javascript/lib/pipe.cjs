// The transport through a child process, `ticketing pipe`. docs/languages.md describes its lines.
'use strict'

const { spawn } = require('node:child_process')
const { createInterface } = require('node:readline')
const clock = require('./clock.cjs')
const { Busy, Invalid, Misconfigured, answerLost, timedOut } = require('./errors.cjs')
const { cleanPath } = require('./settings/files.cjs')

/** @typedef {import('./transport.cjs').Environment} Environment */
/** @typedef {import('./transport.cjs').Listener} Listener */
/** @typedef {import('./transport.cjs').Request} Request */
/**
 * @typedef {object} Entry A request that the child knows.
 * @property {Request} request
 * @property {Listener} listener
 * @property {number} began read before the line was written; deadlines count from it
 * @property {'waiting' | 'cancelled' | 'granted'} phase
 */

/** Errors of spawn that say that the system is short of something, not that the binary is wrong. */
const SHORTAGES = ['EAGAIN', 'EMFILE', 'ENFILE', 'ENOMEM']

class Pipe {
  #environment
  /** @type {Child | undefined} */
  #child
  #lastId = 0

  /** @param {Environment} environment */
  constructor(environment) {
    this.#environment = environment
  }

  /**
   * @param {Request} request
   * @param {Listener} listener
   */
  start(request, listener) {
    const id = `${++this.#lastId}`
    /** @type {Entry} */
    const entry = { request, listener, began: clock.now(), phase: 'waiting' }
    /** @type {Child} */
    let child
    const ask = () => {
      if (!this.#child?.alive) this.#child = new Child(this.#environment)
      child = this.#child
      child.ask(id, entry, ask)
    }
    ask()
    return { cancel: () => child.cancel(id), release: () => child.release(id) }
  }

  close() { this.#child?.close() }
}

/** Child is one process. It does not keep the program running. */
class Child {
  alive = true
  #process
  #greeted = false
  #stranger = false
  /** @type {Map<string, Entry>} By ID. */
  #entries = new Map()

  /** @param {Environment} environment */
  constructor(environment) {
    const program = cleanPath(environment.TICKETING_BINARY) || 'ticketing'
    this.#process = spawn(program, ['pipe'], { env: environment, stdio: ['pipe', 'pipe', 'inherit'] })
    this.#process.on('error', (/** @type {NodeJS.ErrnoException} */ error) => {
      if (SHORTAGES.includes(error.code ?? '')) return this.#over(Busy, error.message)
      this.#over(Misconfigured,
        `${error.message}: install ticketing, set TICKETING_BINARY, or set TICKETING_TRANSPORT=native`)
    })
    this.#process.on('exit', () => { this.alive = false })
    this.#process.on('close', (code, signal) => this.#over(signal && !this.#stranger ? Busy : Misconfigured,
      `\`ticketing pipe\` did not start (${signal ?? `exit code ${code}`}): see standard error`))
    const { stdin, stdout } = this.#process
    if (!stdin) return // No file descriptors are left. The error follows.
    stdin.on('error', () => {}) // The callback of the write hears of it.
    createInterface({ input: stdout }).on('line', line => this.#read(line))
    for (const stream of [stdin, stdout]) /** @type {import('node:net').Socket} */ (stream).unref()
    this.#process.unref()
  }

  /**
   * @param {string} id
   * @param {Entry} entry
   * @param {() => void} askAgain is called if the process has ended and cannot have read the line
   */
  ask(id, entry, askAgain) {
    const { key, isLead, wait, lease, isDefaultLease } = entry.request
    const times = `${isLead && wait === Infinity ? 'forever' : wait} ${isDefaultLease ? '+' : ''}${lease}`
    this.#entries.set(id, entry)
    this.#process.stdin?.write(`${isLead ? 'lead' : 'acquire'} ${id} ${times} ${key}\n`, error => {
      if (!error || !this.#greeted) return
      this.alive = false
      if (this.#entries.delete(id) && entry.phase === 'waiting') askAgain()
    })
  }

  /** @param {string} id */
  cancel(id) {
    const entry = this.#entries.get(id)
    if (entry?.phase !== 'waiting') return
    entry.phase = 'cancelled'
    this.#process.stdin?.write(`cancel ${id}\n`)
  }

  /** @param {string} id */
  release(id) {
    if (this.#entries.has(id)) this.#process.stdin.write(`release ${id}\n`)
  }

  close() { this.#process.stdin?.end() }

  /** @param {string} line */
  #read(line) {
    if (!this.#greeted) {
      this.#stranger ||= line !== 'ticketing 1'
      this.#greeted = !this.#stranger
      if (this.#stranger) this.#process.kill()
      return
    }
    const [id, outcome, ...words] = line.split(' ')
    if (id === '-') return this.#refuseLead(line)
    const entry = this.#entries.get(id)
    if (!entry) return
    const { listener, began } = entry
    if (outcome === 'until') return listener.extended(began + 1000 * Number(words[0]))
    if (outcome === 'granted') {
      entry.phase = 'granted'
      return listener.granted(BigInt(words[0]), began + 1000 * Number(words[1]))
    }
    this.#entries.delete(id)
    if (entry.phase !== 'granted') return listener.refused(refusal(entry.request.key, outcome, words.join(' ')))
    listener.ended(outcome === 'released' || outcome === 'unconfirmed' ? outcome : 'not-held')
  }

  /**
   * A binary that knows no lead quotes the line that it did not understand.
   * @param {string} line
   */
  #refuseLead(line) {
    const id = /^- invalid "lead (\d+) /.exec(line)?.[1] ?? ''
    this.#entries.get(id)?.listener.refused(new Misconfigured('the binary `ticketing` is too old to lead: upgrade it'))
    this.#entries.delete(id)
  }

  /**
   * @param {typeof Busy} Kind of the error if the process never started
   * @param {string} reason for that error
   */
  #over(Kind, reason) {
    this.alive = false
    const entries = [...this.#entries.values()]
    this.#entries.clear()
    for (const { request: { key, lease }, listener, phase } of entries) {
      if (phase === 'granted') listener.ended('unconfirmed')
      else listener.refused(this.#greeted ? answerLost(key, lease) : new Kind(`${key}: ${reason}`))
    }
  }
}

/**
 * @param {string} key
 * @param {string} outcome
 * @param {string} detail
 */
function refusal(key, outcome, detail) {
  if (outcome === 'timeout') return timedOut(key, Number(detail))
  if (outcome === 'unknown') return answerLost(key, Number(detail))
  if (outcome === 'invalid') return new Invalid(detail)
  return new (detail.includes('authentication failed') ? Misconfigured : Busy)(`${key}: ${detail}`)
}

module.exports = { Pipe }
