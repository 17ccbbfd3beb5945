/** Validation of the Host header. */
import { request } from 'node:http'
import { Command } from 'commander'
import { expect, onTestFinished, test } from 'vitest'
import { isLoopback } from '../../../src/base/options/checks.js'
import { addSettingFlags } from '../../../src/cli/setting-flags.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { managementFault, managementOptions } from '../../../src/node/settings/settings.js'
import { MANAGEMENT_SETTINGS } from '../../../src/node/settings/table.js'
import { AllowedHosts } from '../../../src/operate/management/allowed-hosts.js'
import { resolveManagementOptions } from '../../../src/operate/management/options.js'
import { QUICK } from '../../cluster/support.js'
import { reservePorts } from '../../support/ports.js'

/** Not an IP literal, but resolves to 127.0.0.1 without DNS. */
const NAME = '0x7f000001'

function allows(options: object, header: string | undefined): boolean {
  const { listen, allowedHosts } = resolveManagementOptions(options)
  return (
    new AllowedHosts(listen.host, !isLoopback(listen.host), allowedHosts, () => false).foreignName(header) ===
    undefined
  )
}

test.each([
  undefined,
  '127.0.0.1:7626',
  '10.0.0.5',
  '[::1]:7626',
  '[::1]',
  'LocalHost.:8080',
  'skein.localhost',
  'host.docker.internal:7626',
])('%s is allowed on loopback', (header) => {
  expect(allows({}, header)).toBe(true)
})

test.each([
  'page.example',
  'localhost.example',
  'notlocalhost',
  '127.0.0.1.example:7626',
  'a:1:2',
  '[a]',
  '',
])('%j is not', (header) => {
  for (const listen of ['127.0.0.1:1', '[::1]:1', 'Localhost:1'])
    expect(allows({ listen }, header)).toBe(false)
})

test('a non-loopback server accepts any name unless it has a list', () => {
  const service = 'orders-0.orders.shop.svc.cluster.local:7626'
  const listen = '0.0.0.0:7626'
  expect(allows({ listen }, service)).toBe(true)
  expect(allows({ listen, allowedHosts: [] }, service)).toBe(false)
  expect(allows({ listen, allowedHosts: ['*.Shop.svc.cluster.local.'] }, service)).toBe(true)
  expect(allows({ listen, allowedHosts: ['*.hop.svc.cluster.local'] }, service)).toBe(false)
  expect(allows({ listen: 'orders:7626', allowedHosts: [] }, 'orders:7626')).toBe(true)
  expect(allows({ allowedHosts: ['*'] }, service)).toBe(true)
})

test.each(['https://ops.example', 'ops.example:443', 'a.*.example', '*example', '', 7])(
  '%j is refused as a name',
  (name) => {
    expect(() => resolveManagementOptions({ allowedHosts: [name] })).toThrow(
      /allowedHosts\[0\].*without scheme/,
    )
  },
)

test('an agent takes names by a flag', () => {
  const flag = '--management-allowed-hosts'
  const read = (...words: string[]) =>
    addSettingFlags(new Command(), MANAGEMENT_SETTINGS).parse(words, { from: 'user' }).opts()
  const flags = read('--management', '127.0.0.1:1', flag, 'a, b', flag, '*.c')
  expect(managementOptions(flags).management).toMatchObject({ allowedHosts: ['a', 'b', '*.c'] })
  expect(managementFault(read(flag, 'a'))).toContain('goes with --management')
})

test('discovered names are allowed, because other nodes use them', async () => {
  const [port] = await reservePorts(1)
  let isLooked = () => {}
  const looked = new Promise<void>((resolve) => {
    isLooked = resolve
  })
  const ended = new AbortController()
  const joining = joinCluster({
    name: 'named',
    listen: '127.0.0.1:0',
    downing: keepMajority(),
    management: { listen: `127.0.0.1:${port}` },
    signal: ended.signal,
    bootstrap: {
      requiredContactPoints: 9,
      discovery: {
        name: 'by name',
        lookup: async () => {
          setImmediate(isLooked)
          return [{ host: NAME }]
        },
      },
    },
    ...QUICK,
  })
  onTestFinished(async () => {
    ended.abort()
    await joining.catch(() => {})
  })
  await looked
  const status = (host: string) =>
    new Promise((done) => {
      const asked = { host: '127.0.0.1', port, path: '/bootstrap/contact', headers: { host }, agent: false }
      request(asked, (answer) => done(answer.resume().statusCode)).end()
    })
  expect([await status(`${NAME}:${port}`), await status('page.example')]).toEqual([200, 403])
})
