// This is only compiled, against the types of the real drivers.
import type * as mariadb from 'mariadb'
import type * as callbacks from 'mysql2'
import type * as promises from 'mysql2/promise'
import type * as pg from 'pg'
import { type Lock, type LockError, fence } from 'ticketing-locks'

type One = pg.Client | pg.PoolClient | promises.Connection | promises.PoolConnection | callbacks.Connection |
  mariadb.Connection
type Pools = [pg.Pool, promises.Pool, callbacks.Pool]

export const forms = (lock: Lock, one: One, pools: Pools, error: fence.StaleToken) => [
  fence.check(one, lock.key, lock.token) satisfies Promise<void>,
  fence.schema('mysql') satisfies string,
  error satisfies LockError,
  // @ts-expect-error A Number would round the token.
  fence.check(one, lock.key, 5),
  // @ts-expect-error A pool is not one connection.
  fence.check(pools[0], lock.key, lock.token),
  // @ts-expect-error A pool is not one connection.
  fence.check(pools[1], lock.key, lock.token),
  // @ts-expect-error A pool is not one connection.
  fence.check(pools[2], lock.key, lock.token)
]
