// A lead is two keys that its leader holds in turn. The page shows them as one.

/**
 * An entry of /keys or /top, as far as it is read here.
 * @typedef {{key: string, granted_at: string, lease_end: string, waiters: number | null, waiting?: object[]}} HeldKey
 */

/** @param {string} key */
const leadName = key => /^(.+)#lead\.[01]$/su.exec(key)?.[1]

/** @param {string} name */
const leadKeys = name => [`${name}#lead.0`, `${name}#lead.1`]

/**
 * A candidate holds a key for 1 s at most, and a leader for at least 3 s.
 * @param {HeldKey} key
 */
const isLeaders = key => Date.parse(key.lease_end) - Date.parse(key.granted_at) > 2000

/**
 * Makes one entry of the held keys of a lead: that of the leader, with all candidates as its waiters.
 * @param {string} name
 * @param {HeldKey[]} keys
 */
function joinLead(name, keys) {
  const leader = keys.filter(isLeaders).sort((a, b) => Date.parse(a.granted_at) - Date.parse(b.granted_at)).at(-1)
  const trying = keys.filter(key => !isLeaders(key))
  return {
    ...leader ?? keys[0],
    key: leadKeys(name)[0],
    lead: name,
    hasLeader: Boolean(leader),
    waiters: keys.reduce((sum, key) => sum + (key.waiters ?? 0), trying.length),
    waiting: [...trying, ...keys.flatMap(key => key.waiting ?? [])],
  }
}

/**
 * Returns the entries of keys, with each lead in the place of its first key.
 * @param {HeldKey[]} keys
 */
// eslint-disable-next-line no-unused-vars -- view.js is part of the same script.
function withLeads(keys) {
  return keys.flatMap(key => {
    const name = leadName(key.key)
    if (!name) return [key]
    const both = keys.filter(other => leadName(other.key) === name)
    return both[0] === key ? [joinLead(name, both)] : []
  })
}
