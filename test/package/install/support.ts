/** Helpers for the installation tests: running commands, a PATH without a compiler, and the tarball. */
import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { snippetsOf } from '../../repo/docs/snippets.js'

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
/** Only catches hangs. An installation from git compiles the addon, which takes minutes on a busy machine. */
export const COMMAND_TIMEOUT_MS = 900_000
/** Prefers npm's cache, and runs no install scripts. */
export const INSTALL_FLAGS = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']

export const withNative =
  existsSync(join(ROOT, 'build/Release/skein.node')) || process.env['SKEIN_REQUIRE_NATIVE'] === '1'
export const NO_BINARY = 'no native binary was built here: npm run build:native'

export interface Packed {
  readonly filename: string
  readonly size: number
  readonly unpackedSize: number
  readonly files: readonly { readonly path: string }[]
}

/** Runs a command to completion. Does not throw on failure. */
export function attempt(
  command: string,
  args: readonly string[],
  cwd: string,
  environment: NodeJS.ProcessEnv = process.env,
): SpawnSyncReturns<string> {
  return spawnSync(command, args, {
    cwd,
    env: { NODE_EXTRA_CA_CERTS: environment['SKEIN_DOWNLOAD_CA_CERTS'], ...environment },
    encoding: 'utf8',
    timeout: COMMAND_TIMEOUT_MS,
  })
}

/** Returns a command's stdout, or throws with its output. */
export function run(...[command, args, ...rest]: Parameters<typeof attempt>): string {
  const { status, signal, stdout, stderr, error } = attempt(command, args, ...rest)
  if (error !== undefined || status !== 0) {
    throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? signal ?? status}\n${stdout}${stderr}`)
  }
  return stdout
}

export function makeScratch(): string {
  return mkdtempSync(join(tmpdir(), 'skein-pack-'))
}

/** Creates an empty consumer project. */
export function makeProject(scratch: string, name = 'project'): string {
  const project = join(scratch, name)
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), '{ "name": "consumer", "private": true }\n')
  return project
}

/** git and the programs that it calls. */
const GIT_PROGRAMS = ['git', 'basename', 'sed', 'uname']

/** An environment with Node.js, npm, git and a shell, but no compiler. */
export function bareEnvironment(scratch: string): NodeJS.ProcessEnv {
  const bin = join(scratch, 'bin')
  mkdirSync(bin)
  const pathOf = (name: string) => realpathSync(run('sh', ['-c', `command -v ${name}`], scratch).trim())
  const npmFolder = dirname(pathOf('npm'))
  const programs = {
    node: process.execPath,
    npm: join(npmFolder, 'npm-cli.js'),
    npx: join(npmFolder, 'npx-cli.js'),
    sh: realpathSync('/bin/sh'),
    ...Object.fromEntries(GIT_PROGRAMS.map((name) => [name, pathOf(name)])),
  }
  for (const [name, target] of Object.entries(programs)) symlinkSync(target, join(bin, name))
  const { HOME, npm_config_cache: cache } = process.env
  return {
    PATH: bin,
    ...(HOME === undefined ? {} : { HOME }),
    ...(cache === undefined ? {} : { npm_config_cache: cache }),
  }
}

let made: { readonly packed: Packed; readonly bytes: Buffer } | undefined

/** Puts the tarball into `scratch`. A worker makes it once for all its files. */
export function pack(scratch: string): Packed {
  if (made === undefined) {
    const packed = runNpmPack(scratch)
    made = { packed, bytes: readFileSync(join(scratch, packed.filename)) }
  } else writeFileSync(join(scratch, made.packed.filename), made.bytes)
  return made.packed
}

/** If the addon is built, `prepack` runs too and stages it. */
function runNpmPack(scratch: string): Packed {
  const withoutBinary = withNative ? [] : ['--ignore-scripts']
  if (withoutBinary.length > 0) run(process.execPath, ['scripts/build.mjs', 'ts'], ROOT)
  const listing = run('npm', ['pack', '--json', '--pack-destination', scratch, ...withoutBinary], ROOT)
  // The JSON listing follows the output of `prepack`.
  return JSON.parse(listing.slice(listing.search(/^\[\s*$/m)))[0]
}

/** The membership guide's three-node example, moved to other ports so that concurrent tests do not collide. */
export function guideExample(firstPort: number): string {
  const snippets = snippetsOf(readFileSync(join(ROOT, 'docs/guides/membership.md'), 'utf8'))
  const { code } = snippets.find(({ file }) => file === 'three-nodes.mjs')!
  return code.replaceAll(/\b735(\d)\b/g, (_, last: string) => String(firstPort + Number(last)))
}

export const GUIDE_EXAMPLE_OUTPUT = /^(\S+ up reachable\n){3}unreachable, still a member: \S+\n$/

/** Prints `native`, or the reason for the fallback to `net`. */
export const WHICH_TRANSPORT = `
  import { joinCluster } from 'skein'
  const node = await joinCluster({ name: 'which', listen: '127.0.0.1:0' })
  let found = 'native'
  node.on('transportFallback', ({ reason }) => { found = reason })
  await new Promise(setImmediate)
  await node.close()
  console.log(found)
`
