/** The shipped declarations compile for consumers in every module mode, with `skipLibCheck` off. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { openEditor } from './editor.js'
import { COMMAND_TIMEOUT_MS, INSTALL_FLAGS, makeProject, makeScratch, pack, ROOT, run } from './support.js'
import { getTools, type Tools } from './tools.js'

const CONSUMER = `
  import { type Cluster, joinCluster, keepMajority, SkeinError, type StreamItem } from 'skein'
  import { staticDiscovery } from 'skein/discovery'
  import type { LoadProgram } from 'skein/load'
  import { serveManagement } from 'skein/management'
  import type { Operator, Troubles } from 'skein/operator'
  import { diskSnapshots } from 'skein/snapshots'
  import { memoryNetwork } from 'skein/testing'
  import type { TransportFactory } from 'skein/transport'
  import type { ByteMessaging, Health, JoinOptions, TopicContext, UnitAnswer } from 'skein'
  export type Named = [ByteMessaging<string>, Health, TopicContext, UnitAnswer]
  export const operatorOf = (cluster: Cluster): Operator => cluster.operator
  export const troublesOf = (operator: Operator): Troubles => operator.troubles()
  export const over = (transport: TransportFactory): JoinOptions['transport'] => transport
  export async function watch(): Promise<string[]> {
    const seen: string[] = []
    const cluster: Cluster = await joinCluster({ name: 'typed', listen: '127.0.0.1:0', downing: keepMajority() })
    for await (const event of cluster.events() as AsyncIterable<StreamItem>) {
      if (event.type === 'memberUp') seen.push(event.member.nodeId)
    }
    return seen
  }
  export function closeAtExit(cluster: Cluster, server: import('node:http').Server): void {
    cluster.beforeExit(() => new Promise((resolve) => server.close(resolve)))
    cluster.beforeExit(() => new Promise((resolve) => server.close(() => resolve())))
  }
  export { collectCluster } from 'skein/prometheus' // without a Prometheus client
  // @ts-expect-error a misspelt option is an error
  export const wrong = joinCluster({ name: 'typed', listen: '127.0.0.1:0', sedes: [] })
  export const program: LoadProgram<{ lots: number }> = {
    options: ({ index }) => ({ roles: [String(index)], downing: keepMajority() }),
    setup: (cluster, { count, options }) => count(cluster.self.nodeId, options.lots),
    traffic: ({ nodes }) => ({ own: { perSecond: nodes, call: (_, { signal }) => signal.aborted }, plain: 'send:1/s' }),
  }
  // @ts-expect-error a flow has a rate
  export const traffic: LoadProgram['traffic'] = { own: { call: () => {} } }
  export const reasonOf = (error: unknown): string | undefined => error instanceof SkeinError ? error.code : undefined
  export { diskSnapshots, memoryNetwork, serveManagement, staticDiscovery }
`

let scratch: string
let project: string
let tarball: string
let tools: Tools

beforeAll(() => {
  scratch = makeScratch()
  project = makeProject(scratch)
  tools = getTools(scratch, 'typescript', 'publint', '@arethetypeswrong/cli')
  tarball = join(scratch, pack(scratch).filename)
  run('npm', ['install', ...INSTALL_FLAGS, tarball], project)
  for (const extension of ['ts', 'mts', 'cts'])
    writeFileSync(join(project, `consumer.${extension}`), CONSUMER)
}, COMMAND_TIMEOUT_MS)

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/** Compiles the consumer with the TypeScript in `folder`, without checking TypeScript's own libraries. */
function compile(folder: string, ...flags: string[]): string {
  const strict = [
    '--noEmit',
    '--strict',
    '--skipLibCheck',
    'false',
    '--skipDefaultLibCheck',
    '--target',
    'es2022',
  ]
  const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')]
  const files = ['consumer.ts', 'consumer.mts', 'consumer.cts']
  const tsc = join(folder, 'bin/tsc')
  return run('node', [tsc, ...strict, ...types, ...flags, ...files], project)
}

test.each([['node16'], ['nodenext'], ['esnext', '--moduleResolution', 'bundler']])(
  'the declarations compile for a strict consumer of TypeScript 7 with --module %s',
  (...flags) => {
    expect(compile(join(ROOT, 'node_modules/typescript-7'), '--module', ...flags)).toBe('')
  },
)

test('the declarations compile with TypeScript 6', () => {
  expect(compile(join(ROOT, 'node_modules/typescript'), '--module', 'nodenext')).toBe('')
})

test('the declarations compile with --module commonjs and the legacy resolution of TypeScript 5', ({
  skip,
}) => {
  skip(tools.missing !== undefined, tools.missing)
  expect(compile(join(tools.folder, 'node_modules/typescript'), '--module', 'commonjs')).toBe('')
})

describe.each(['mts', 'cts'])('an editor, in a .%s file', (extension) => {
  const open = (text: string) => openEditor(join(project, `edited.${extension}`), text)

  test('shows the fields of an event', () => {
    using editor = open(`
      import type { Cluster, EventOf } from 'skein'
      export type Up = EventOf<'memberUp'>
      export const listen = (cluster: Cluster) => cluster.on('memberUp', (heard) => {})
    `)
    for (const words of ['Up =', 'heard'])
      expect(editor.hover(words)).toMatch(/\{\s+readonly type: "memberUp";\s+readonly member: Member;/)
  })
})

test('arethetypeswrong and publint find nothing', ({ skip }) => {
  skip(tools.missing !== undefined, tools.missing)
  const tool = (path: string, ...args: string[]) =>
    run('node', [join(tools.folder, 'node_modules', path), ...args], scratch)
  expect(tool('@arethetypeswrong/cli/dist/index.js', tarball)).toContain('No problems found')
  expect(tool('publint/src/cli.js', '--strict', tarball)).toContain('All good!')
})
