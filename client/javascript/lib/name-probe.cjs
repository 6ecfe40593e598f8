// Finds out whether the system's lookup of a name would wait for a silent name server.
//
// Such a lookup cannot be cancelled. Node cannot exit while it runs, and two of them block all other lookups of the
// program. The queries of a dns.Resolver can be cancelled and need no thread. But they know neither /etc/hosts nor the
// search domains, so this file reads both.
'use strict'

const { dns, fs } = require('./builtins.cjs')
const timers = require('./timers.cjs')

/** How long the name servers may take for all their answers. Node cannot exit during that time. */
const PROBE_MS = 500

/**
 * Asks what the system would ask, and throws if that takes long. An error is as good an answer as an address, because
 * the system may have other sources of names.
 * @param {string} host
 */
async function probeName(host) {
  if (readWords('/etc/hosts').some(words => words.includes(host.toLowerCase()))) return
  const resolver = new dns.promises.Resolver()
  let isLate = false
  const timer = timers.after(PROBE_MS, () => {
    isLate = true
    resolver.cancel()
  })
  for (const name of searchOrder(host)) {
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)])
    if (isLate) throw new Error(`no name server has answered for ${name} within ${PROBE_MS} ms`)
    if (answers.some(answer => answer.status === 'fulfilled')) break
  }
  timer.cancel()
}

/**
 * Returns the full names that the system tries for a host, in the order of resolv.conf(5).
 * @param {string} host
 */
function searchOrder(host) {
  if (host.endsWith('.')) return [host]
  const lines = readWords('/etc/resolv.conf').reverse() // The last setting counts.
  const domains = lines.find(([keyword]) => keyword === 'search' || keyword === 'domain')?.slice(1) ?? []
  const ndots = Number(lines.flat().find(word => word.startsWith('ndots:'))?.split(':')[1] ?? 1)
  const searched = domains.map(domain => `${host}.${domain}`)
  return host.split('.').length > ndots ? [host, ...searched] : [...searched, host]
}

/**
 * Returns the words of each line in lower case, without comments. A file that cannot be read has no lines.
 * @param {string} path
 * @returns {string[][]}
 */
function readWords(path) {
  try {
    const text = fs.readFileSync(path, 'utf8').toLowerCase().replace(/[#;].*/g, '')
    return text.split('\n').map(line => line.trim().split(/\s+/))
  } catch {
    return []
  }
}

module.exports = { probeName }
