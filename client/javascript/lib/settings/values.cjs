// Reads values by the rules under "How settings are read" in docs/reference/reference.md.
'use strict'

const { net } = require('../builtins.cjs')

const DEFAULT_PORT = '5225'
const MAX_ADDRESS_LIST_BYTES = 16 << 10
/** As in DNS. A final dot does not count. */
const MAX_HOST_BYTES = 253
const BLANKS = ' \t\r\n\v\f\u00a0\u200b\ufeff'

/** @param {string} text */
function trim(text) {
  return trimAny(text, BLANKS)
}

/**
 * @param {string} text
 * @param {string} characters
 */
function trimAny(text, characters) {
  let start = 0
  let end = text.length
  while (start < end && characters.includes(text[start])) start++
  while (start < end && characters.includes(text[end - 1])) end--
  return text.slice(start, end)
}

/** Trims a value that is no secret, and removes a pair of quotes around it. */
function cleanValue(text = '') {
  const trimmed = trim(text)
  return /^("[^"]*"|'[^']*')$/.test(trimmed) ? trim(trimmed.slice(1, -1)) : trimmed
}

/** @param {string} text */
function parseBoolean(text) {
  if (/^(yes|y|true|t|on|1)$/i.test(cleanValue(text))) return true
  if (meansNo(text)) return false
  throw new Error('use yes or no')
}

/** @param {string} text */
function meansNo(text) {
  return /^(no|n|false|f|off|0)$/i.test(cleanValue(text))
}

/**
 * Returns the entries of a list with commas or line breaks between them. Empty ones are left out.
 * @param {string} text
 */
function splitList(text) {
  return cleanValue(text).split(/[,\r\n]/).map(cleanValue).filter(Boolean)
}

/**
 * Returns the addresses in a list, at least one.
 * @param {string} text
 */
function parseAddresses(text) {
  if (Buffer.byteLength(text) > MAX_ADDRESS_LIST_BYTES) {
    throw new Error(`it is longer than ${MAX_ADDRESS_LIST_BYTES >> 10} KiB; give only host:port of each server`)
  }
  const entries = splitList(text)
  if (entries.length === 0) throw new Error('there is no address: use host:port, with commas between several')
  return entries.map(entry => {
    if (/[ \t;"']/.test(entry)) {
      throw new Error('use host:port, with commas between several, and no spaces, semicolons or quotes in one')
    }
    if (/^\d+$/.test(entry)) throw new Error(`the host is missing: use host:port, such as 127.0.0.1:${entry}`)
    return parseAddress(entry)
  })
}

/**
 * Returns an address as host:port. An error does not repeat the text, which may hold a password.
 * @param {string} text
 */
function parseAddress(text) {
  if (text.includes('://')) throw new Error('use host:port, without a scheme such as tcp:// or http://')
  const { host, port } = splitAddress(trim(text))
  if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > 65535) {
    throw new Error('use host:port, with a port from 1 to 65535')
  }
  checkHost(host)
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * Refuses what is neither an IP address nor a name that means the same to every client.
 * @param {string} host
 */
function checkHost(host) {
  if (host === '') throw new Error('the host is missing: use host:port')
  if (Buffer.byteLength(host.replace(/\.$/, '')) > MAX_HOST_BYTES) {
    throw new Error(`a host has at most ${MAX_HOST_BYTES} bytes`)
  }
  const name = isIp(host) ? host.replace(/^[^%]*/, '') : host
  if (/[^!-~\u0080-\uffff]|[:/@[\]\u00a0\u200b\ufeff]/.test(name)) {
    throw new Error('use host:port, with an IPv6 address in brackets; a name has no space, colon, slash or @')
  }
  if (isIp(host)) return
  // Some resolvers expand these, and not all in the same way.
  if (/[\u0080-\uffff%\\]/.test(host)) {
    throw new Error('write the name in ASCII, without % or a backslash; an international name has an xn-- form')
  }
  // 127.0.0.010 is 127.0.0.8 here, and 127.0.0.10 in Java.
  if (host.split('.').every(label => /^(\d*|0x[\da-f]*)$/i.test(label))) {
    throw new Error('the address is ambiguous: write an IPv4 address as four decimal numbers from 0 to 255, ' +
      'without leading zeros or a final dot')
  }
}

/**
 * Reports whether host is an IP address. Node's own check refuses some zones, such as that of fe80::1%br_0.
 * @param {string} host
 */
function isIp(host) {
  return net.isIPv4(host) || net.isIPv6(host.replace(/%.+/s, ''))
}

/** @param {string} address */
function splitAddress(address) {
  const parts = /^\[([^[\]]*)\]:([^:[\]]*)$/.exec(address) ?? /^([^:[\]]*):([^:[\]]*)$/.exec(address)
  return parts ? { host: parts[1], port: parts[2] } : { host: trimAny(address, '[]'), port: DEFAULT_PORT }
}

module.exports = {
  DEFAULT_PORT, trim, cleanValue, parseBoolean, meansNo, splitList, parseAddresses, parseAddress, splitAddress, isIp
}
