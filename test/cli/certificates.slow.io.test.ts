/** The certificates of an agent: from flags and variables, and new ones while it runs. */
import { execFileSync, spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { afterEach, describe, expect, it } from 'vitest'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { AgentCertificates, CertificateRenewal } from '../../src/cli/agent.js'
import { humanLine } from '../../src/cli/agent-lines.js'
import { CertificateMonitor } from '../../src/cluster/diagnostics/certificate-monitor.js'
import { CertificateFiles } from '../../src/node/settings/certificate-files.js'
import { nodeSources } from '../../src/node/settings/tls.js'
import { checkTls } from '../../src/transport/tls-options.js'
import type { TlsOptions } from '../../src/transport/transport.js'
import { folderForFile } from '../support/folders.js'
import { WAIT_MS } from '../support/wait.js'
import { Authority } from '../transport/tls-certificates.js'
import { environment, SkeinProcess } from './process.js'

const HOST = '127.0.0.1'
const DAY_MS = 86_400_000
const ours = new Authority('ours')
const [first, second] = [ours.issue({ hosts: [HOST], days: 5 }), ours.issue({ hosts: [HOST], days: 5 })]
const serialOf = ({ cert }: TlsOptions) => new X509Certificate(cert).serialNumber
const home = folderForFile()
const running: SkeinProcess[] = []

afterEach(() => Promise.all(running.splice(0).map((one) => one.kill())))

/** Mimics a mounted Kubernetes Secret: each file is a symlink through `..data`, which is swapped. */
function mounted(tls: TlsOptions) {
  const folder = mkdtempSync(join(home, 'secret-'))
  let version = 0
  const swap = ({ cert, key, ca }: TlsOptions) => {
    const name = `..${++version}`
    mkdirSync(join(folder, name))
    for (const [file, text] of Object.entries({ 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca }))
      writeFileSync(join(folder, name, file), text)
    symlinkSync(name, join(folder, '..next'))
    renameSync(join(folder, '..next'), join(folder, '..data'))
  }
  swap(tls)
  for (const file of ['tls.crt', 'tls.key', 'ca.crt']) symlinkSync(`..data/${file}`, join(folder, file))
  return { folder, swap }
}

describe('files that change', () => {
  function renewing() {
    const secret = mounted(first)
    const files = new CertificateFiles(nodeSources({ tlsDir: secret.folder }, {})!, checkTls)
    const seen = { used: [] as string[], lines: [] as string[], aheadMs: 0 }
    const clock = new VirtualClock()
    const monitor = new CertificateMonitor(checkTls(first), {
      of: 'node',
      host: HOST,
      clock,
      wallClockMs: () => Date.now() + seen.aheadMs,
      publish: (event) => seen.lines.push(humanLine(event)),
    })
    monitor.start()
    const renewal = new CertificateRenewal(files, checkTls(first), {
      of: 'node',
      use: (tls) => monitor.replace(tls, () => seen.used.push(serialOf(tls))),
      log: (line) => seen.lines.push(humanLine(line)),
    })
    seen.lines.length = 0
    const look = async (times: number) => {
      for (let i = 0; i < times; i++) await renewal.look()
      clock.runFor(times * 1000)
    }
    return { ...secret, renewal, seen, look }
  }

  it('are loaded once, after they stop changing', async () => {
    const { swap, seen, look } = renewing()
    await look(2)
    swap({ ...first, cert: second.cert })
    await look(1)
    swap(second)
    await look(4)
    expect(seen.used).toEqual([serialOf(second)])
    expect(seen.lines).toEqual([expect.stringContaining(`this node loaded the certificate for ${HOST}`)])
  })

  it.each<[string, () => TlsOptions]>([
    ['tls.key is the key of another certificate', () => ({ ...second, key: first.key })],
    ['tls.crt is PEM that is truncated', () => ({ ...second, cert: second.cert.slice(0, 200) })],
    ['ca.crt is empty', () => ({ ...second, ca: '' })],
    ['has expired at', () => ours.issue({ hosts: [HOST], days: -1 })],
    [`does not name ${HOST}`, () => ours.issue({ hosts: ['elsewhere.example'] })],
    ['signed by none of the authorities', () => ({ ...second, ca: first.cert })],
  ])('are rejected with one warning if %s', async (words, broken) => {
    const { swap, seen, look, renewal } = renewing()
    swap(broken())
    await look(4)
    expect(seen.lines).toEqual([expect.stringMatching(`WARN .*${words}.*The old ones stay in use`)])
    await renewal.look(true)
    expect([seen.lines.length, seen.used]).toEqual([2, []])
    swap(second)
    await renewal.look(true)
    expect(seen.used).toEqual([serialOf(second)])
  })

  it('are loaded as soon as they are valid', async () => {
    const { swap, seen, look } = renewing()
    const later = ours.issue({ hosts: [HOST], fromDays: 1, days: 9 })
    swap(later)
    await look(3)
    expect(seen.lines).toEqual([expect.stringContaining('is not valid before')])
    seen.aheadMs = 2 * DAY_MS
    await look(1)
    expect(seen.used).toEqual([serialOf(later)])
  })

  it('cause one warning before expiry and one after, if they are not renewed', async () => {
    const { seen, look } = renewing()
    for (const days of [3, 4, 6]) {
      seen.aheadMs = days * DAY_MS
      await look(2)
    }
    expect(seen.lines).toEqual([
      expect.stringContaining('expires at'),
      expect.stringContaining('has expired at'),
    ])
  })
})

it.each([
  [{ tlsDir: '' }, {}, '--tls-dir or SKEIN_TLS_DIR is empty'],
  [{}, { SKEIN_TLS_CERT: '', SKEIN_TLS_KEY: '' }, 'SKEIN_TLS_CERT is empty'],
  [{ tlsDir: join(home, 'none') }, {}, 'tls.crt cannot be read: ENOENT'],
  [{}, { SKEIN_TLS_CERT: first.cert, SKEIN_TLS_KEY: first.key }, '--tls-ca-file is missing'],
  [{}, { SKEIN_TLS_CERT: btoa(first.cert) }, 'SKEIN_TLS_CERT is PEM that is still encoded as base64'],
])('an agent does not start with %o, and names the source', (flags, env, words) => {
  expect(() => new AgentCertificates({ node: nodeSources(flags, env) })).toThrow(words)
})

function agent(args: readonly string[], env: NodeJS.ProcessEnv = {}): SkeinProcess {
  const common = ['agent', '--cluster', 'orders', '--listen', `${HOST}:0`, '--downing', 'manual', '--json']
  running.push(new SkeinProcess([...common, ...args], { env: { ...environment(), ...env } }))
  return running.at(-1)!
}

async function shownAt(address: unknown): Promise<string> {
  const socket = connect({ host: HOST, port: Number(String(address).split(':').at(-1)), ...first })
  await once(socket, 'secureConnect')
  const { serialNumber } = socket.getPeerX509Certificate()!
  socket.destroy()
  return serialNumber
}

it('a running agent serves rotated certificates on both ports, and survives SIGHUP', async () => {
  const { folder, swap } = mounted(first)
  const node = agent(['--management', `${HOST}:0`, '--management-tls'], { SKEIN_TLS_DIR: folder })
  const places = [(await node.event('started'))['address'], (await node.event('managementListening'))['url']]
  swap(second)
  await node.line(new RegExp(`certificateLoaded.*${serialOf(second)}`))
  swap({ ...first, key: '' })
  await node.event('certificateFault')
  node.signal('SIGHUP')
  const faults = () => node.json.filter(({ type }) => type === 'certificateFault').length
  await expect.poll(faults).toBe(2)
  expect(await Promise.all(places.map(shownAt))).toEqual([serialOf(second), serialOf(second)])
})

const hasOpenssl3 = /^OpenSSL [3-9]/.test(String(spawnSync('openssl', ['version']).stdout))

it.skipIf(!hasOpenssl3)('two agents form a cluster with the CA from the security guide', async () => {
  const page = readFileSync(new URL('../../docs/operating/security.md', import.meta.url), 'utf8')
  const [, script] = /## A private authority.*?```sh\n(.*?)```/s.exec(page)!
  const cwd = mkdtempSync(join(home, 'authority-'))
  execFileSync('sh', ['-ec', `${script}issue n3 IP:${HOST}`], { cwd, stdio: 'pipe' })
  const one = agent(['--tls-dir', join(cwd, 'n1')])
  const seeds = String((await one.event('started'))['address'])
  const files = { cert: 'n3/tls.crt', key: 'n3/tls.key', ca: 'ca.crt' }
  const flags = Object.entries(files).map(([field, path]) => `--tls-${field}-file=${join(cwd, path)}`)
  const other = agent([...flags, '--node-id', 'n3', '--seeds', seeds])
  await one.line(/"type":"memberUp".*"n3"/, WAIT_MS)
  expect([...one.lines, ...other.lines].join()).not.toContain('certificateFault')
})
