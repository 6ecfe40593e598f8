// Locks that one program at a time can hold, on any machine, from Ticketing servers. The program `ticketing` does the
// work, as one child process. README.md shows how to use this module; index.d.ts describes every name.

import { spawn } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { createInterface } from 'node:readline'

export class LockError extends Error {
  left = 0
  get name() { return this.constructor.name }
}
export class Timeout extends LockError {}
export class Busy extends LockError {}
export class Unknown extends LockError {}
export class Invalid extends LockError {}
export class NotHeld extends LockError {}
export class Unconfirmed extends LockError {}

// The child of a Locks that nobody uses any more ends.
const dropped = new FinalizationRegistry(child => child.end())

export class Locks {
  #environ
  #child
  #ids = 0

  constructor(settings = {}) {
    this.#environ = { ...process.env, ...settings }
  }

  async request(key, options, work) {
    if (typeof options === 'function') [options, work] = [{}, options]
    const lock = await this.acquire(key, options)
    let result
    try {
      result = await work(lock)
    } catch (error) { // more important than what becomes of the lock
      await lock.release().catch(() => {})
      throw error
    }
    await lock[Symbol.asyncDispose]()
    return result
  }

  acquire(key, options) {
    return new Promise((resolve, reject) => {
      const { wait = 10, lease = 60, signal } = options ?? {}
      const sign = options?.lease === undefined ? '+' : '' // The default is cut to the cluster's longest lease.
      signal?.throwIfAborted()
      if (typeof key !== 'string') throw new TypeError(`a key is a string, not ${key}`)
      if (/[\n\p{Surrogate}]/u.test(key)) throw new Invalid(`${JSON.stringify(key)}: a key has no line break or lone surrogate`)
      const id = `${++this.#ids}`
      const began = now() // The lease counts from the moment before the line is written.
      let child

      const abort = () => {
        child.write(`cancel ${id}`)
        reject(signal.reason)
      }
      if (signal) {
        setMaxListeners(0, signal) // It may end any number of waits.
        signal.addEventListener('abort', abort)
      }

      const hear = (outcome, detail) => {
        signal?.removeEventListener('abort', abort)
        if (outcome !== 'granted') return reject(refusal(key, outcome, detail || lease))
        const [token, seconds] = detail.split(' ')
        const lock = new Lock(this, child, id, key, BigInt(token), began, 1000 * seconds)
        if (signal?.aborted) lock.release().catch(() => {}) // The grant crossed the end of the wait.
        else resolve(lock)
      }
      const ask = () => {
        if (!this.#child?.alive) {
          this.#child = new Child(this.#environ)
          dropped.register(this, this.#child)
        }
        child = this.#child
        child.hear(id, hear)
        child.request(id, `acquire ${id} ${+wait} ${sign}${+lease} ${key}`, ask)
      }
      ask()
    })
  }
}

class Lock {
  #locks // whose child ends when nobody refers to it
  #child
  #id
  #end
  #over = new AbortController()
  #released
  #releasing // once release was called: how it ends

  constructor(locks, child, id, key, token, began, lasts) {
    this.#locks = locks
    this.key = key
    this.token = token
    this.#child = child
    this.#id = id
    this.#end = { steady: began.steady + lasts, wall: began.wall + lasts }
    this.#released = new Promise((resolve, reject) => {
      child.hear(id, outcome => {
        if (outcome === 'released') return resolve()
        const error = outcome === 'not-held' || outcome === 'ended'
          ? new NotHeld(`${key}: the lease ended before the release`)
          : new Unconfirmed(`${key}: release not confirmed; the lease ends the lock`)
        reject(error)
        if (!this.#releasing) this.#over.abort(error)
      })
    })
    this.#released.catch(() => {}) // It is an error only for who releases.
  }

  get signal() { return this.#over.signal }

  get left() {
    return this.#releasing || this.signal.aborted ? 0 : this.#remains()
  }

  #remains() {
    const { steady, wall } = now()
    return Math.max(0, Math.min(this.#end.steady - steady, this.#end.wall - wall) / 1000)
  }

  release() {
    if (!this.#releasing) {
      const late = this.#remains() === 0 // Without an answer this decides.
      if (!this.signal.aborted) this.#child.request(this.#id, `release ${this.#id}`)
      this.#releasing = this.#released.catch(error => {
        throw late ? new NotHeld(`${this.key}: the lease ended before the release`) : error
      })
      this.#releasing.catch(() => {})
    }
    return this.#releasing
  }

  async [Symbol.asyncDispose]() {
    await this.release().catch(error => {
      if (error instanceof NotHeld) throw error // An unconfirmed release does no harm.
    })
  }
}

// Child is `ticketing pipe`. docs/languages.md describes its lines.
class Child {
  alive = true
  #process
  #greeted = false
  #listeners = new Map() // by the ID of the acquire
  #awaited = 0

  constructor(environ) {
    const program = environ.TICKETING_BINARY || 'ticketing'
    this.#process = spawn(program, ['pipe'], { env: environ, stdio: ['pipe', 'pipe', 'inherit'] })
    this.#process.on('error', error => this.#over(`${error.message}: install ticketing, or set TICKETING_BINARY`))
    this.#process.on('exit', () => { this.alive = false })
    this.#process.on('close', (code, signal) =>
      this.#over(`\`ticketing pipe\` did not start (${signal ?? `exit code ${code}`}): see standard error`))
    this.#process.stdin.on('error', () => {}) // who has written hears of it
    createInterface({ input: this.#process.stdout }).on('line', line => this.#read(line))
    this.#process.stdin.unref()
    this.#await(0)
  }

  // await changes the number of answers that will come. The program runs on as long as there are any.
  #await(more) {
    this.#awaited += more
    for (const handle of [this.#process, this.#process.stdout]) this.#awaited ? handle.ref() : handle.unref()
  }

  end() { this.#process.stdin.end() }

  hear(id, listener) { this.#listeners.set(id, listener) }

  write(line, done) { this.#process.stdin.write(`${line}\n`, done) }

  // request writes a line that will be answered. If the process has ended and cannot have read it, it calls unread.
  request(id, line, unread) {
    this.#await(1)
    this.write(line, error => {
      if (!error || !unread || !this.#greeted) return
      this.alive = false
      if (this.#listeners.delete(id)) unread()
    })
  }

  #read(line) {
    if (!this.#greeted) {
      this.#greeted = line === 'ticketing 1'
      if (!this.#greeted) this.#process.kill()
      return
    }
    const [id, outcome, ...detail] = line.split(' ')
    if (outcome !== 'ended') this.#await(-1)
    const listener = this.#listeners.get(id)
    this.#listeners.delete(id)
    listener?.(outcome, detail.join(' '))
  }

  #over(reason) {
    this.alive = false
    const listeners = [...this.#listeners.values()]
    this.#listeners.clear()
    for (const listener of listeners) this.#greeted ? listener('unknown', '') : listener('busy', reason)
  }
}

function refusal(key, outcome, detail) {
  if (outcome === 'busy') return new Busy(`${key}: ${detail}`)
  if (outcome === 'invalid') return new Invalid(detail)
  const error = outcome === 'timeout'
    ? new Timeout(`${key}: somebody else holds the lock`)
    : new Unknown(`${key}: perhaps granted, and the answer was lost; ask again after ${detail} s`)
  error.left = Number(detail)
  return error
}

// now reads both clocks: one stands still while the machine is suspended, the other may be set back.
function now() {
  return { steady: performance.now(), wall: Date.now() }
}
