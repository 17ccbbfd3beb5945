/** The installed package works in Jest's sandbox, and in a standalone build that @vercel/nft has traced. */
import { cpSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { MOMENTS, suiteOf } from '../../cluster/fake-timers/suite.js'
import {
  attempt,
  INSTALL_FLAGS,
  makeProject,
  makeScratch,
  NO_BINARY,
  pack,
  ROOT,
  run,
  withNative,
} from './support.js'
import { getTools, type Tools } from './tools.js'

/** Uses everything that the library loads by a computed name: the addon, LevelDB, the dashboard and metrics. */
const SERVICE = `
  async function serve(dataDir) {
    const common = { name: 'shop', listen: '127.0.0.1:0', transport: 'native' }
    const server = await skein.joinCluster({ ...common, dataDir })
    const client = await skein.joinCluster({ ...common, seeds: [server.self.address] })
    server.handle('upper', (bytes) => skein.text(bytes).toUpperCase())
    const results = [skein.text(await client.request(server.self, 'upper', 'ok'))]
    const { url } = await management.serveManagement(server, { listen: '127.0.0.1:0' })
    for (const path of ['/', '/openapi.json', '/metrics']) results.push((await fetch(new URL(path, url))).status)
    await Promise.all([client.close(), server.close()])
    return results.join(' ')
  }`
const SERVED = 'OK 200 200 200'
const IMPORTS = {
  cjs: `const skein = require('skein'); const management = require('skein/management')`,
  mjs: `import * as skein from 'skein'; import * as management from 'skein/management'`,
}

let scratch: string
let project: string
let tools: Tools

beforeAll(() => {
  scratch = makeScratch()
  project = makeProject(scratch)
  tools = getTools(scratch, 'jest', '@vercel/nft')
  const promClient = `prom-client@${manifest.devDependencies['prom-client']}`
  run('npm', ['install', ...INSTALL_FLAGS, join(scratch, pack(scratch).filename), promClient], project)
})

beforeEach(({ skip }) => {
  skip(!withNative, NO_BINARY)
  skip(tools.missing !== undefined, tools.missing)
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

function expectJestToPass(file: string, code: string, ...nodeFlags: string[]): void {
  writeFileSync(join(project, file), code)
  const jest = join(tools.folder, 'node_modules/jest/bin/jest.js')
  const flags = ['--testTimeout=120000', '--cacheDirectory', join(scratch, 'jest-cache')]
  const { status, stderr } = attempt('node', [...nodeFlags, jest, file, ...flags], project)
  expect(status, stderr).toBe(0)
}

test.each([
  ['cjs', []],
  ['mjs', ['--experimental-vm-modules']],
] as const)('a service runs under Jest in a .%s file', (extension, flags) => {
  const body = `test('serves', () => expect(serve('data-${extension}')).resolves.toBe('${SERVED}'))`
  expectJestToPass(`service.test.${extension}`, [IMPORTS[extension], SERVICE, body].join('\n'), ...flags)
})

test("under Jest, received values belong to the test's realm", () => {
  expectJestToPass(
    'realm.test.cjs',
    `const { createTransport, message } = require('skein')
    test.each(['json', 'structured'])('%s', async (encoding) => {
      const echo = message('echo', { encoding })
      const [service, caller] = [await createTransport({ listen: '127.0.0.1:0' }), await createTransport()]
      service.handle(echo, (value) => value)
      const sent = [new Date(0), new Map([[1, {}]]), new Set(), new RangeError('too far'), Buffer.from('a')]
      const received = await caller.request(service.address, echo, sent)
      await Promise.all([caller.close(), service.close()])
      sent.forEach((part, at) => expect(received[at]).toBeInstanceOf(part.constructor))
      expect(received).toStrictEqual(sent)
    })`,
  )
})

test.each(MOMENTS)("a test cluster runs with Jest's fake timers installed %s skein loads", (moment) => {
  expectJestToPass(`${moment}.test.cjs`, suiteOf(moment, 'jest.useFakeTimers()', 'require'))
})

test('under Jest, the sub-paths have all their exports and share one instance', () => {
  for (const peer of ['moleculer', 'socket.io-adapter'])
    symlinkSync(join(ROOT, 'node_modules', peer), join(project, 'node_modules', peer))
  // NestJS 12 is itself an ES module, which Jest cannot require.
  const paths = Object.keys(manifest.exports).filter((path) => path !== './nestjs')
  const listExports = `${JSON.stringify(paths)}.map((path) =>
    Object.entries(require('skein' + path.slice(1))).map(([name, value]) => name + ' ' + typeof value).sort())`
  const onNode = run('node', ['--print', `JSON.stringify(${listExports})`], project)
  expectJestToPass(
    'exports.test.cjs',
    `test('exports', () => expect(${listExports}).toEqual(${onNode}))
    test('instance', () => {
      expect(() => require('skein/discovery').staticDiscovery(1)).toThrow(require('skein').SkeinError)
    })`,
  )
})

test.each(['cjs', 'mjs'] as const)('a .%s service runs from only the files that were traced', (extension) => {
  const main = `main.${extension}`
  writeFileSync(
    join(project, main),
    [IMPORTS[extension], SERVICE, `serve('data').then(console.log)`].join('\n'),
  )
  const trace = `require(${JSON.stringify(join(tools.folder, 'node_modules/@vercel/nft'))})
    .nodeFileTrace(['${main}']).then(({ fileList }) => console.log(JSON.stringify([...fileList])))`
  const standalone = join(scratch, `standalone-${extension}`)
  for (const file of JSON.parse(run('node', ['--eval', trace], project)) as string[])
    cpSync(join(project, file), join(standalone, file))
  expect(run('node', [main], standalone)).toBe(`${SERVED}\n`)
})
