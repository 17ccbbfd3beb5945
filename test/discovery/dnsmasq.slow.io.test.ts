/** DNS discovery against real name servers on loopback. Skipped unless `dnsmasq` is installed. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { dnsDiscovery } from '../../src/discovery/index.js'
import { areInstalled, Programs } from '../e2e/kubernetes/programs.js'
import { reservePorts } from '../support/ports.js'

const SERVICE = '_management._tcp.orders.test'
/** More than a datagram holds. */
const PODS = Array.from({ length: 200 }, (_, i) => `orders-${i}.orders.test`)
/** Without upstream servers, dnsmasq refuses queries for unknown names. */
const ALONE = ['keep-in-foreground', 'no-resolv', 'no-hosts', 'bind-interfaces', 'listen-address=127.0.0.1']
const ZONE = [
  'local=/test/',
  'host-record=both.test,10.0.0.1,fd00::1',
  'host-record=six.test,fd00::2',
  'cname=alias.test,both.test',
  'cname=alias-of-six.test,six.test',
  ...PODS.map((pod) => `srv-host=${SERVICE},${pod},7626`),
]

describe.skipIf(!areInstalled('dnsmasq'))('a real name server, behind one that refuses', () => {
  let programs: Programs
  let servers: string[]
  const lookup = (name: string, asked = servers) =>
    dnsDiscovery({ name, servers: asked }).lookup(new AbortController().signal)

  beforeAll(async () => {
    programs = new Programs()
    const ports = await reservePorts(2)
    servers = ports.map((port) => `127.0.0.1:${port}`)
    for (const [i, zone] of [[], ZONE].entries()) {
      const file = programs.write(`${i}.conf`, [...ALONE, `port=${ports[i]}`, ...zone, ''].join('\n'))
      programs.start('dnsmasq', [`--conf-file=${file}`, '--pid-file', '--log-facility=-'])
    }
    await programs.until(async () => {
      await expect(lookup('both.test', servers.slice(0, 1))).rejects.toMatchObject({ reason: 'refused' })
      await lookup('both.test', servers.slice(1))
    })
  })
  afterAll(() => programs.end())

  test('gives all SRV records', async () => {
    expect(new Set(await lookup(SERVICE))).toEqual(new Set(PODS.map((host) => ({ host, port: 7626 }))))
  })

  test.each([
    ['both.test', ['10.0.0.1']],
    ['six.test', ['fd00::2']],
    ['alias.test', ['10.0.0.1']],
    ['alias-of-six.test', ['fd00::2']],
    ['nobody.test', []],
  ])('%s is %j', async (name, hosts) => {
    expect((await lookup(name)).map(({ host }) => host)).toEqual(hosts)
  })
})
