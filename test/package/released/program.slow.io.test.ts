/** A program that uses the whole API of 0.1.0 compiles and runs against the built package. */
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { folderWith, RUN_TIMEOUT_MS, run } from '../../repo/docs/reader.js'
import { ROOT } from '../../repo/source/tree.js'
import { Authority } from '../../transport/tls-certificates.js'
import { CLUSTER_EVENTS, EXPORTS, MEMBERS, type Names, OPTIONS, TRANSPORT_EVENTS } from './surface.js'
import { type Uses, usesOf } from './uses.js'

const SOURCE = join(ROOT, 'test/package/released/program')
/** Compiling shares the processor with other tests. */
const COMPILE_TIMEOUT_MS = 300_000

/** The events that the program triggers. Most others need a process pause, a disk failure or a long wait. */
const ARRIVING = {
  cluster: `
    listening managementListening bootstrapDecided memberJoined memberUp memberLeft memberExited memberDowned
    memberRemoved unreachable reachable leaderChanged roleLeaderChanged metadataChanged broadcast shutdownPreparing
    shutdownReady convergenceReached convergenceBlocked downingDecision quarantined terminated joinRejected
    configurationDiffers deadLetter handlerFailed unitStarted unitStopped unitFailed closed`,
  transport: 'linkUp linkDown deadLetter handlerFailed',
}

let folder: string
let program: ts.Program

beforeAll(() => {
  folder = folderWith([])
  cpSync(SOURCE, folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  // A user's settings, not those of this project. The package's own declarations are checked by test/package/install.
  program = ts.createProgram(
    readdirSync(SOURCE).map((file) => join(folder, file)),
    {
      strict: true,
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.NodeNext,
      lib: ['lib.es2022.d.ts', 'lib.esnext.disposable.d.ts'],
      types: ['node'],
      typeRoots: [join(ROOT, 'node_modules/@types')],
      skipLibCheck: true,
    },
  )
}, COMPILE_TIMEOUT_MS)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

function missing(released: Names, used: ReadonlySet<string>): string[] {
  return Object.entries(released)
    .flatMap(([owner, names]) => names.map((name) => `${owner} ${name}`))
    .filter((use) => !used.has(use))
}

it('compiles strictly', { timeout: COMPILE_TIMEOUT_MS }, () => {
  const host = { getCanonicalFileName: String, getCurrentDirectory: () => folder, getNewLine: () => '\n' }
  expect(ts.formatDiagnostics(ts.getPreEmitDiagnostics(program), host)).toBe('')
})

describe('names every released', () => {
  let uses: Uses
  beforeAll(() => {
    uses = usesOf(program)
  }, COMPILE_TIMEOUT_MS)

  it('export', () => expect(missing(EXPORTS, uses.exports)).toEqual([]))
  it('option', () => expect(missing(OPTIONS, uses.options)).toEqual([]))
  it('method and property', () => expect(missing(MEMBERS, uses.members)).toEqual([]))
  it('event', () => {
    const events = { Cluster: Object.keys(CLUSTER_EVENTS), MessageTransport: Object.keys(TRANSPORT_EVENTS) }
    expect(missing(events, uses.events)).toEqual([])
  })
})

it('runs to its end, and its events have their fields', { timeout: RUN_TIMEOUT_MS + 30_000 }, async () => {
  program.emit()
  const tls = new Authority('released').issue({ hosts: ['127.0.0.1'] })
  writeFileSync(join(folder, 'tls.json'), JSON.stringify(tls))
  const { code, stdout, stderr } = await run(folder, 'main.js')
  expect({ code, stderr }, stdout).toEqual({ code: 0, stderr: '' })

  const lines = stdout.split('\n').map((line) => line.split(' '))
  for (const [source, released] of [
    ['cluster', CLUSTER_EVENTS],
    ['transport', TRANSPORT_EVENTS],
  ] as const) {
    const heard = lines.filter(([first]) => first === source)
    const types = heard.map(([, type]) => type)
    expect(ARRIVING[source].match(/\S+/g)!.filter((type) => !types.includes(type))).toEqual([])
    for (const [, type, ...fields] of heard)
      expect(fields, type).toEqual(expect.arrayContaining([...(released[type!] ?? [])]))
  }
})
