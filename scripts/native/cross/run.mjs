// Checks that execute a binary. Each returns a summary, or throws on failure.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { createInterface } from 'node:readline'
import { writeUnitySources } from '../paths.mjs'
import { existing, must, NotRun } from './inspect.mjs'
import { onOldestGlibc } from './systems.mjs'
import { ROOT, workFolder } from './targets.mjs'
import { compile, link } from './zig.mjs'

/** Size limit with all binaries. Beyond it, each platform should get its own package. */
const TARBALL_BYTES_MAX = 4 * 1024 * 1024
const RUN_MS_MAX = 30 * 60_000

/** A consumer project. It resolves skein's dependencies from the enclosing checkout. */
const PROJECT = join(ROOT, 'build/cross/project')
const INSTALLED = join(PROJECT, 'node_modules/skein')

/** Packs what is built, and unpacks it into the project. */
export function install() {
  rmSync(PROJECT, { recursive: true, force: true })
  mkdirSync(INSTALLED, { recursive: true })
  writeFileSync(join(PROJECT, 'package.json'), '{ "private": true }\n')
  copyFileSync(join(ROOT, 'scripts/native/cross/member.mjs'), join(PROJECT, 'member.mjs'))
  // Override an inherited --dry-run from `npm publish`, which would write no tarball.
  const flags = ['--json', '--ignore-scripts', '--dry-run=false', '--pack-destination', PROJECT]
  const [{ filename, size, unpackedSize }] = JSON.parse(finish(['npm', 'pack', ...flags]))
  finish([
    'tar',
    '--extract',
    '--strip-components=1',
    '--file',
    join(PROJECT, filename),
    '--directory',
    INSTALLED,
  ])
  finish([
    ...[
      'openssl',
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-days',
      '2',
    ],
    ...['-subj', '/CN=member', '-addext', 'subjectAltName=IP:127.0.0.1'],
    ...['-keyout', join(PROJECT, 'key.pem'), '-out', join(PROJECT, 'cert.pem')],
  ])
  const mib = (bytes) => `${(bytes / 2 ** 20).toFixed(2)} MiB`
  must(size < TARBALL_BYTES_MAX, `${mib(size)}, and at most ${mib(TARBALL_BYTES_MAX)} are allowed`)
  return `${mib(size)}, unpacked ${mib(unpackedSize)}`
}

/** Checks that the package selects and loads the target's binary. */
export function loads(target, { command }) {
  expectPrograms(command)
  // Resolving the option `transport: 'auto'` loads the addon without starting its thread.
  const resolveOptions = `require(${JSON.stringify(INSTALLED)}).describeOptions({ name: 'a', listen: '127.0.0.1:0' })`
  const printed = finish([...command, '--print', `${resolveOptions}; Object.keys(require.cache)`])
  must(printed.includes(`prebuilds/${target.name}/skein.node`), `has loaded ${printed}`)
  return 'it is chosen, and all its symbols are found'
}

export async function threeNodes(target, { command }) {
  expectPrograms(command)
  const members = []
  const start = (...args) => members[members.push(startMember(command, args)) - 1]
  try {
    const seeds = (await start('a').nextLine()).split(' ')
    await Promise.all(['b', 'c'].map((nodeId) => start(nodeId, ...seeds).nextLine()))
    const binaries = await Promise.all(members.map((member) => member.nextLine()))
    const wanted = join(INSTALLED, 'prebuilds', target.name, 'skein.node')
    must(
      binaries.every((path) => path === wanted),
      `has loaded ${binaries.join(', ')}`,
    )
    for (const { child } of members) child.stdin.end()
    const ends = await Promise.all(members.map(({ ended }) => ended))
    must(
      ends.every((end) => end === 0),
      `they ended with ${ends.join(', ')}`,
    )
    return 'formed, asked each other and left, with a secret and with TLS'
  } finally {
    for (const { child } of members) child.kill('SIGKILL')
  }
}

function startMember([program, ...words], args) {
  const child = spawn(program, [...words, join(PROJECT, 'member.mjs'), ...args], {
    stdio: ['pipe', 'pipe', 'inherit'],
    timeout: RUN_MS_MAX,
  })
  const ended = once(child, 'close').then(([code, signal]) => code ?? signal)
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const nextLine = async () => {
    const { value, done } = await lines.next()
    if (done) throw new Error(`${args[0]} ended with ${await ended}`)
    return value
  }
  return { child, ended, nextLine }
}

/** Runs native/test against the same object file of native/core that the binary contains. */
export function unitTests(target) {
  const launcher = onOldestGlibc(target.arch)
  expectPrograms(launcher)
  const objects = writeUnitySources(ROOT, ['test']).map((source) => compile(target, source, ['-O1']))
  const program = join(workFolder(target), 'unit-tests')
  link(target, program, [join(workFolder(target), 'core.o'), ...objects, '-Wl,--gc-sections'])
  return finish([...launcher, program]).trim()
}

/** Vitest runs on this machine, and its workers run on the target system. */
export function contractSuite(target, { command }, files) {
  expectPrograms(command)
  const [node, preload, report] = ['node', 'as-node.cjs', 'contract.json'].map((name) =>
    join(workFolder(target), name),
  )
  writeFileSync(node, `#!/bin/sh\nexec ${command.map((word) => `'${word}'`).join(' ')} "$@"\n`, {
    mode: 0o755,
  })
  const lines = [
    `process.execPath = ${JSON.stringify(node)}`,
    `if (process.send && process.arch !== '${target.arch}') throw new Error('a worker runs on ' + process.arch)`,
  ]
  writeFileSync(preload, lines.join('\n'))
  const vitest = [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--maxWorkers=1', ...files]
  finish([process.execPath, ...vitest, '--reporter=dot', '--reporter=json', `--outputFile.json=${report}`], {
    NODE_OPTIONS: `--require ${JSON.stringify(preload)}`,
    SKEIN_REQUIRE_NATIVE: '1',
    SKEIN_TEST_BUILT: '1',
  })
  return `${JSON.parse(readFileSync(report, 'utf8')).numPassedTests} passed`
}

function expectPrograms(command) {
  for (const word of command) if (isAbsolute(word)) word.split(':').forEach(existing)
  if (spawnSync(command[0], ['--version']).error !== undefined) throw new NotRun(`${command[0]} is missing`)
}

function finish([program, ...args], environment = {}) {
  const { status, signal, stdout, stderr, error } = spawnSync(program, args, {
    cwd: ROOT,
    env: { ...process.env, ...environment },
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
    timeout: RUN_MS_MAX,
  })
  must(status === 0, `${program} ended with ${error?.message ?? signal ?? status}\n${stdout}${stderr}`)
  return stdout
}
