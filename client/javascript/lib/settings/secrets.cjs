// Finds the secrets in a variable or a file. No error shows a secret.
'use strict'

const { decodeText } = require('./files.cjs')
const { trim } = require('./values.cjs')

/**
 * @typedef {object} Secret
 * @property {Buffer} clean without the blanks around it
 * @property {Buffer} written as a server that does not trim knows it
 */

/** Each run of the blanks of UTF-8, among bytes that are read as Latin-1. */
const BLANK_RUNS = /(?:[ \t\r\n\v\f]|\xc2\xa0|\xe2\x80\x8b|\xef\xbb\xbf)+/g
const QUOTED = /^["'\u2018\u2019\u201c\u201d].*["'\u2018\u2019\u201c\u201d]$/s

/**
 * @param {string} text
 * @returns {Secret[]}
 */
function secretsOfVariable(text) {
  if (text === '') return []
  if (trim(text) === '') throw new Error('it is blank; fill it in, or unset it')
  refuseNul(text)
  const entries = text.split(',')
  if (trim(entries[entries.length - 1]) === '') entries.pop()
  return entries.map((entry, index) => {
    if (trim(entry) === '') throw new Error(`secret ${index + 1} is empty; remove it, or fill it in`)
    return { clean: Buffer.from(trim(entry)), written: Buffer.from(entry) }
  })
}

/**
 * @param {Buffer} content
 * @returns {Secret[]}
 */
function secretsOfFile(content) {
  const { text: whole, isUtf16, encoding } = decodeText(content)
  refuseNul(whole)
  const text = whole.replaceAll('\r\n', '\n').replace(/\n$/, '')
  let lines = text.split('\n').flatMap(written => {
    // Among random bytes a CR is one like any other.
    const parts = encoding === 'utf8' ? written.split('\r').map(trim) : [trimBytes(written)]
    return parts.filter(Boolean).map((clean, index) => ({ clean, written: index === 0 && !isUtf16 ? written : clean }))
  })
  if (lines.length === 0) throw new Error('0 lines that are not blank; write one secret per line')
  // A secret may begin with # if it stands alone. Words above a blank line are a template whose secret is missing.
  const standsAlone = lines.length === 1 && (!text.includes('\n') || !/[ \t]/.test(lines[0].clean))
  if (!standsAlone) lines = lines.filter(line => !line.clean.startsWith('#'))
  if (lines.length === 0) throw new Error('it has only comments, which begin with #; write one secret per line')
  return lines.map(line => ({ clean: Buffer.from(line.clean, encoding), written: Buffer.from(line.written, encoding) }))
}

/**
 * Trims bytes that are no UTF-8. A pattern that is anchored at the end would take quadratic time.
 * @param {string} bytes
 */
function trimBytes(bytes) {
  return bytes.replace(BLANK_RUNS, (run, start) => start === 0 || start + run.length === bytes.length ? '' : run)
}

/**
 * HMAC pads its key with NULs, so such a secret could equal a shorter or the empty one.
 * @param {string} text
 */
function refuseNul(text) {
  if (text.includes('\0')) throw new Error('a secret has a NUL byte; save it as UTF-8 text')
}

/**
 * Says what to do about a secret that a server has refused.
 * @param {Secret} secret
 */
function adviceOnRefusal({ clean }) {
  const text = clean.toString()
  if (text === '') return 'set TICKETING_TOKEN or TICKETING_TOKEN_FILE'
  const likely = "the likely cause: this client's secret"
  if (QUOTED.test(text)) return `${likely} has quotes around it`
  if (/^(export )?TICKETING_/.test(text)) return `${likely} begins with the name of a variable`
  if (/[\r\n]/.test(text)) return `${likely} has a line break inside`
  if (/^# | #/.test(text)) return `${likely} has a comment`
  return 'ask the operator whether it was changed or revoked, or ' +
    "compare it with the server's, where quotes count as a part of it"
}

module.exports = { secretsOfVariable, secretsOfFile, adviceOnRefusal }
