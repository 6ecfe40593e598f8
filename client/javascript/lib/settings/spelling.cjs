// Finds the word that was probably meant.
'use strict'

/**
 * Returns how many letters to insert, delete, replace or swap with the next to make b of a.
 * @param {string} a
 * @param {string} b
 */
function distance(a, b) {
  /** @type {number[][]} d[i][j] is the distance of the first i letters of a and the first j of b. */
  const d = []
  for (let i = 0; i <= a.length; i++) {
    d.push([i])
    for (let j = 1; j <= b.length; j++) {
      if (i === 0) d[i][j] = j
      else if (a[i - 1] === b[j - 1]) d[i][j] = d[i - 1][j - 1]
      else {
        const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
        d[i][j] = 1 + Math.min(d[i - 1][j], d[i][j - 1], swapped ? d[i - 2][j - 2] : d[i - 1][j - 1])
      }
    }
  }
  return d[a.length][b.length]
}

/**
 * Returns the closest of the words that are at most two letters away from text, in any case.
 * @param {string} text
 * @param {string[]} words
 */
function nearest(text, words) {
  const away = (/** @type {string} */ word) => distance(text.toUpperCase(), word.toUpperCase())
  const near = words.filter(word => Math.abs(word.length - text.length) <= 2 && away(word) <= 2)
  return near.sort((a, b) => away(a) - away(b)).at(0)
}

module.exports = { nearest }
