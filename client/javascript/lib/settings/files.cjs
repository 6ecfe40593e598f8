// Reads the files of secrets and certificates, as people save them.
'use strict'

const { fs, path } = require('../builtins.cjs')
const { cleanValue } = require('./values.cjs')

const MAX_SECRET_FILE_BYTES = 64 << 10
const MAX_PEM_FILE_BYTES = 4 << 20

/** Cleans a path like any value, unless a file has the very name that is written. */
function cleanPath(text = '') {
  const clean = cleanValue(text)
  return clean !== text && exists(text) ? text : clean
}

/**
 * A symbolic link exists, even if its target does not.
 * @param {string} file
 */
function exists(file) {
  try {
    fs.lstatSync(file)
    return true
  } catch {
    return false
  }
}

/**
 * Returns the content of a file or pipe. An error does not repeat the path, which may be a misplaced secret.
 * @param {string} file
 * @param {number} maxBytes
 */
function readFile(file, maxBytes) {
  const content = Buffer.allocUnsafe(maxBytes + 1)
  let length = 0
  let descriptor
  try {
    descriptor = fs.openSync(file, 'r')
    for (let more = 1; more > 0 && length <= maxBytes; length += more) {
      more = fs.readSync(descriptor, content, length, content.length - length, null)
    }
  } catch (error) {
    const { code } = /** @type {NodeJS.ErrnoException} */ (error)
    // eslint-disable-next-line preserve-caught-error -- The cause would show the path.
    throw new Error(`the file cannot be read (${code}): ${adviceOn(file)}`)
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor)
  }
  if (length > maxBytes) throw new Error(`the file is longer than ${maxBytes >> 10} KiB`)
  return Buffer.from(content.subarray(0, length))
}

/** @param {string} file */
function adviceOn(file) {
  if (file.startsWith('-----BEGIN')) return 'this is PEM text; give the path of a file that holds it'
  return /^~|[$%]/.test(file) ? '~, $ and % are not expanded; write the whole path' : 'check the path and its rights'
}

/**
 * Loads files, and returns a function that loads them again. It gives the last good result if that fails, or if a path
 * is not a regular file: a pipe can be read only once.
 * @template T
 * @param {string[]} files of which some may be ''
 * @param {(files: string[]) => T} load
 * @returns {() => T}
 */
function follow(files, load) {
  // The program may change its directory. path.resolve would drop each "..", which may follow a symbolic link.
  const absolute = files.map(file => file === '' || path.isAbsolute(file) ? file : process.cwd() + path.sep + file)
  let value = load(files)
  return () => {
    try {
      if (absolute.every(file => file === '' || fs.statSync(file).isFile())) value = load(absolute)
    } catch {
      // The file is probably being replaced. The next connection tries again.
    }
    return value
  }
}

module.exports = { MAX_SECRET_FILE_BYTES, MAX_PEM_FILE_BYTES, cleanPath, readFile, follow }
