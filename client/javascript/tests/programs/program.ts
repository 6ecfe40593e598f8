import { Busy, Lock, LockOptions, Locks, MemoryLocks, NotHeld } from 'ticketing-locks'

async function main(locks: Locks): Promise<string> {
  const options: LockOptions = { wait: 30, lease: 30, signal: new AbortController().signal }
  await using lock = await locks.acquire('typescript', options)
  const answer: number = await locks.lead('typescript', { wait: Infinity }, (lead: Lock) => lead.left > 0 ? 42 : 0)

  const standIn = new MemoryLocks()
  const outcome = await standIn.request('k', () => standIn.expire('k')).catch((error: unknown) =>
    error instanceof NotHeld && !(error instanceof Busy) ? 'expired' : 'other')
  // @ts-expect-error The option is called lease.
  await standIn.acquire('k', { ttl: 200 }).catch(() => {})
  return `${typeof lock.token} ${answer} ${outcome}`
}

main(new Locks()).then(console.log)
