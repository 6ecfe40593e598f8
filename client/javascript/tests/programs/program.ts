import { Busy, ClientOptions, Lock, LockError, LockOptions, Locks, MemoryLocks, NotHeld } from 'ticketing-locks'

async function main(locks: Locks): Promise<string> {
  const options: LockOptions = { wait: 30, lease: 30, signal: new AbortController().signal }
  await using lock = await locks.acquire('typescript', options)
  const answer: number = await locks.lead('ts-lead', { wait: Infinity }, (lead: Lock) => lead.left > 0 ? 42 : 0)

  const standIn = new MemoryLocks()
  const outcome = await standIn.request('k', () => standIn.expire('k')).catch((error: unknown) =>
    error instanceof NotHeld && !(error instanceof Busy) ? 'expired' : 'other')
  // @ts-expect-error The option is called lease.
  await standIn.acquire('k', { ttl: 200 }).catch(() => {})
  return `${typeof lock.token} ${answer} ${outcome}`
}

// None of these is called. They must compile, or fail to.
export const forms = () => [
  new Locks('a'), new Locks(['a', 'b']), new Locks({ TICKETING_ADDRS: 'a' }), new Locks(undefined),
  (settings: Record<string, string | undefined> | string) => new Locks(settings),
  (error: LockError): [string, unknown] => [error.code, error.cause],
  (locks: Locks): Promise<void> => locks.lead('k', { limit: 60 }, lead => lead.leaveToLease()),
  (locks: Locks): Promise<boolean> => locks.once('k', { round: 60, noOverlap: true, scheduled: new Date() },
    (run): [string, Date, bigint, number, boolean] => [run.name, run.round, run.token, run.left, run.signal.aborted]),
  // @ts-expect-error The round is required.
  (locks: Locks) => locks.once('k', {}, () => {}),
  { tlsInsecure: true } satisfies ClientOptions,
  // @ts-expect-error The option is called tlsInsecure.
  new Locks({ insecure: true })
]

async function start(): Promise<void> {
  const quiet = () => {}
  await using locks = new Locks({ tlsInsecure: false, logger: { ...console, info: quiet, debug: quiet } })
  console.log(await main(locks))
}

start()
