// The package in the places where it is used: installed with the files that it ships, in programs that start and end.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { describe, test } from 'node:test'
import { Locks } from 'ticketing-locks'
import { binary, long, packageFolder, run, runModule, scratch, startServer } from './rig.js'

const { address } = await startServer()
const observer = new Locks({ TICKETING_ADDRS: address, TICKETING_TRANSPORT: 'native' })
const expectFree = key => observer.request(key, { wait: 30 }, () => {})
const environmentOf = transport => ({ TICKETING_ADDRS: address, TICKETING_BINARY: binary, TICKETING_TRANSPORT: transport })
const libraries = async (...names) => (await run('tools/libraries', names)).stdout.trim()

const project = path.join(scratch, 'project')
const installed = path.join(project, 'node_modules/ticketing-locks')
fs.cpSync(path.join(packageFolder, 'tests/programs'), project, { recursive: true })
fs.writeFileSync(path.join(project, 'package.json'), '{}')
for (const file of ['package.json', ...JSON.parse(fs.readFileSync(path.join(packageFolder, 'package.json'))).files]) {
  fs.cpSync(path.join(packageFolder, file), path.join(installed, file), { recursive: true })
}
const inProject = (program, args, env = environmentOf('native')) => run(program, args, env, project)

describe('runtimes', { concurrency: 4 }, () => {
  test('TypeScript compiles a program with its defaults and under --strict, and it runs', async () => {
    const modules = await libraries('typescript@5.9.3')
    const tsc = (...args) => inProject(path.join(modules, '.bin/tsc'), ['--skipDefaultLibCheck', ...args])
    fs.copyFileSync(path.join(project, 'program.ts'), path.join(project, 'program.mts'))
    await Promise.all([tsc('program.ts'), tsc('--strict', '--module', 'nodenext', '--target', 'es2022', '--lib', 'es2022,dom', 'program.mts')])
    for (const file of ['program.js', 'program.mjs']) {
      assert.equal((await inProject(process.execPath, [file])).stdout, 'bigint 42 expired\n')
    }
  })

  test('Jest loads the package without a setting, and fake timers do not stop it', async () => {
    const modules = await libraries('jest@29.7.0')
    const jest = ['--runInBand', '--detectOpenHandles', `--cacheDirectory=${scratch}/jest`, '--testRegex=jest.cjs$']
    const { stderr } = await inProject(path.join(modules, '.bin/jest'), jest)
    assert.match(stderr, /Tests: +3 passed/)
    assert.doesNotMatch(stderr, /open handle|did not exit/)
  })

  test('require and import share their classes, and no binary is needed', async () => {
    const flags = process.allowedNodeEnvironmentFlags.has('--no-experimental-require-module') ? ['--no-experimental-require-module'] : []
    await inProject(process.execPath, [...flags, 'require.cjs', address], { PATH: scratch })
  })

  test('the oldest Node runs it', { skip: long.skip || (process.platform !== 'linux' && 'it needs Linux') }, async () => {
    const name = `node-linux-${process.arch}`
    const node = path.join(await libraries(`${name}@20.0.0`), name, 'bin/node')
    await inProject(node, ['require.cjs', address], { PATH: scratch })
  })

  test('the binary is used if it is in the PATH', async () => {
    const PATH = fs.mkdtempSync(path.join(scratch, 'bin-'))
    fs.symlinkSync(path.join(packageFolder, '../testdata/pipe'), path.join(PATH, 'ticketing'))
    assert.equal(await new Locks({ PATH, TICKETING_ADDRS: address }).request('token-7', lock => lock.token), 7n)
  })

  for (const transport of ['native', 'pipe']) {
    const env = environmentOf(transport)

    test(`${transport}: worker threads exclude each other`, () => inProject(process.execPath, ['threads.cjs'], env))

    const ends = { return: '', exit: "locks.acquire('KEY'); await locks.request('KEY-sync', () => {}); process.exit()", throw: 'throw 1' }
    for (const [name, end] of Object.entries(ends)) {
      test(`${transport}: locks and leads are released when the program ends by ${name}`, async () => {
        const key = `${transport}-${name}`
        const program = `await locks.acquire('KEY', { lease: 250 }); await locks.lead('KEY', { lease: 250 }); console.log('held'); ${end}`
        const output = await runModule(program.replaceAll('KEY', key), env).catch(error => {
          assert.equal(name, 'throw', error)
          return error.stdout.trim()
        })
        assert.equal(output, 'held')
        await expectFree(key)
        await observer.lead(key, { wait: 30 }, () => {})
      })
    }

    test(`${transport}: a program that only awaits a signal goes on`, async () => {
      const output = await runModule(`
        const aborted = signal => signal.aborted || new Promise(resolve => { signal.onabort = resolve })
        await locks.request('${transport}-a', { lease: 1 }, lock => aborted(AbortSignal.any([lock.signal]))).catch(() => {})
        await aborted((await locks.acquire('${transport}-b', { lease: 1 })).signal)
        console.log((await locks.acquire('${transport}-c', { lease: 250 })).signal.aborted)`, env)
      assert.equal(output, 'false')
    })
  }

  test('the garbage collector closes an unused client, and none that holds a lock', async () => {
    const program = `
      import { Socket } from 'node:net'
      import { setTimeout as sleep } from 'node:timers/promises'
      let closed = 0
      const { destroy } = Socket.prototype
      Socket.prototype.destroy = function () { closed++; return destroy.call(this) }
      await (async () => {
        await new Locks().acquire('collected', { lease: 250 })
        await new Locks().request('unused', () => {})
      })()
      for (let round = 0; round < 10 || closed === 0; round++) await sleep(5).then(gc)
      console.log(closed, await locks.acquire('collected', { wait: 0 }).catch(error => error.name))`
    assert.equal(await runModule(program, environmentOf('native')), '1 Timeout')
  })

  test("a lock is held during the program's own exit listeners", async () => {
    const output = await runModule(`
      import { spawnSync } from 'node:child_process'
      await locks.acquire('last')
      const contend = () => spawnSync(process.env.TICKETING_BINARY, ['lock', '--wait', '300ms', 'last', '--', 'echo', 'taken'])
      process.on('exit', () => console.log(contend().status))`, environmentOf('native'))
    assert.equal(output, '75')
  })
})
