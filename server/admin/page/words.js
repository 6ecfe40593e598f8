// Numbers, times and names, as people say them.
'use strict'

const digits = new Intl.NumberFormat('en')
const count = n => digits.format(n)
const several = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`
const roughly = n => count(n < 10 ? Number(n.toPrecision(2)) : Math.round(n))

function duration(ms) {
  if (ms <= 0) return '0 s'
  if (ms < 1000) return `${roughly(ms)} ms`
  const s = Math.floor(ms / 1000) // like the uptime, which no other age may exceed
  if (s < 300) return `${s} s`
  if (s < 2 * 3600) return `${Math.floor(s / 60)} min`
  if (s < 2 * 86400) return `${Math.floor(s / 3600)} h`
  return `${Math.floor(s / 86400)} days`
}

// Both times come from the server: the browser's clock may be wrong.
const between = (from, to) => duration(Date.parse(to) - Date.parse(from))
const instant = time => `${time.slice(0, 10)} ${time.slice(11, 19)} UTC`

// Clients choose keys and names. Spell out what is invisible, or turns the text around.
const visible = text => text.replace(/(?! )[\p{C}\p{Z}]/gu, c => `\\u{${c.codePointAt(0).toString(16)}}`)

// The address is null where another node granted the lock.
const clientName = client => visible(client.name || client.addr || 'not known here')
const sentence = text => text.trim().replace(/^./, c => c.toUpperCase()).replace(/\.?$/, '.')

