// Checks the cross-compiled binaries as far as Debian on x64 can, and lists what it could not run.
//   npm run cross -- check [--quick] [linux-arm64 ...]
// --quick skips the unit tests and the contract suite on arm64. A missing tool counts as a failure.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { inspectHeaders, inspectImports, must, NotRun } from './inspect.mjs'
import { contractSuite, install, loads, threeNodes, unitTests } from './run.mjs'
import { buildShim, systemsOf } from './systems.mjs'
import { chosenTargets, currentTargets, ROOT } from './targets.mjs'

/** Takes one CPU minute in qemu. With the TLS and Unix socket variants it would take more than five. */
const CONTRACT = ['test/transport/contract/native.slow.io.test.ts']

const { values, positionals } = parseArgs({ options: { quick: { type: 'boolean' } }, allowPositionals: true })
const counts = { passed: 0, failed: 0 }
const notRun = []

await check('tarball', () => {
  runScript('build.mjs', 'ts')
  runScript('native/stage-binary.mjs', '--if-built')
  return install()
})
for (const target of chosenTargets(positionals)) await checkTarget(target)
for (const line of notRun) console.log(`not run: ${line}`)
console.log(`${counts.passed} passed, ${counts.failed} failed`)
process.exitCode = counts.failed === 0 ? 0 : 1

async function checkTarget(target) {
  const { name, system } = target
  const isBuilt = await check(`${name}: headers`, () => {
    if (!currentTargets().includes(target))
      throw new NotRun('no up-to-date binary; run: npm run cross -- build')
    return inspectHeaders(target)
  })
  if (isBuilt === undefined) return
  await check(`${name}: imports`, () => inspectImports(target))
  const systems = systemsOf(target)
  // On arm64 a mutex has 40 bytes in musl and 48 in glibc, so the addon and a glibc build of Node.js disagree
  // on the layout of a libuv loop.
  const onlyLoads = name === 'linuxmusl-arm64'
  for (const each of systems) {
    await check(`${name}: ${onlyLoads ? 'loads' : 'three nodes'} on ${each.title}`, () => {
      if (system === 'musl') buildShim(target)
      return (onlyLoads ? loads : threeNodes)(target, each)
    })
  }
  if (system === 'macos') notRun.push(`${name}: any execution, which needs a Mac`)
  if (system === 'musl') notRun.push(`${name}: in a Node.js that was built for musl`)
  if (onlyLoads) notRun.push(`${name}: three nodes`)
  if (name !== 'linux-arm64') return
  notRun.push('arm64: on a real CPU, whose memory order is weaker than that of qemu on x64')
  if (values.quick) return void notRun.push(`${name}: unit tests and contract suite (--quick)`)
  notRun.push(`${name}: the contract suite with TLS, and on Unix sockets`)
  await check(`${name}: unit tests`, () => unitTests(target))
  await check(`${name}: contract suite on ${systems[0].title}`, () =>
    contractSuite(target, systems[0], CONTRACT),
  )
}

/** Returns whether the check passed, or undefined if it could not run. */
async function check(title, run) {
  try {
    console.log(`ok      ${title}: ${await run()}`)
    counts.passed += 1
    return true
  } catch (error) {
    counts.failed += 1
    if (error instanceof NotRun) return void notRun.push(`${title}: ${error.message}`)
    console.log(`FAILED  ${title}: ${error.message}`)
    return false
  }
}

function runScript(script, ...args) {
  const { status } = spawnSync(process.execPath, [join(ROOT, 'scripts', script), ...args], {
    stdio: 'inherit',
  })
  must(status === 0, `${script} has failed`)
}
