// Prints what a program can reach at run time in the JavaScript client, which is installed in node_modules below the
// working directory. It takes one lock from the server in TICKETING_ADDRS, because the class of a lock is not exported.
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

/**
 * Prints the members of an object and of its prototypes, up to the built-in ones.
 * @param {string} name
 * @param {any} object
 */
function printMembers(name, object) {
  const builtIn = [null, Object.prototype, Error.prototype]
  for (let holder = object; !builtIn.includes(holder); holder = Object.getPrototypeOf(holder)) {
    for (const key of Reflect.ownKeys(holder)) {
      if (key === Symbol.asyncDispose) {
        console.log(`${name} works with await using`)
      } else if (typeof key === 'string' && !/^(_|constructor$|stack$)/.test(key)) {
        console.log(`${name}.${key} is of type ${typeof object[key]}`)
      }
    }
  }
}

// The package is loaded by its name, as in a program, so that its package.json decides which files are read.
const program = pathToFileURL('program.mjs')
writeFileSync(program, "export * from 'ticketing-locks'")
const client = await import(program.href)

for (const [name, value] of Object.entries(client)) {
  console.log(`import { ${name} }`)
  if (typeof value !== 'function') continue
  const instance = new value()
  printMembers(name, instance)
  for (const [baseName, base] of Object.entries({ ...client, Error })) {
    if (base !== value && typeof base === 'function' && instance instanceof base) {
      console.log(`${name} is a ${baseName}`)
    }
  }
}

try {
  for (const name of Object.keys(createRequire(program)('ticketing-locks'))) console.log(`require().${name}`)
} catch (error) {
  console.error(`require() does not load the package: ${error}`)
}

const lock = await new client.Locks().acquire('key', { wait: 60 })
printMembers('lock', lock)
await lock.release()
