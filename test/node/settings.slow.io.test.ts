/** A setting that is present is applied, refused or warned about. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import { agentCommand, flagsOf } from '../../src/cli/agent-command.js'
import { staticDiscovery } from '../../src/discovery/index.js'
import {
  describeOptions,
  fileLease,
  type JoinOptions,
  keepMajority,
  keepOldest,
  keepReferee,
  leaseMajority,
  optionsFromEnv,
  staticQuorum,
} from '../../src/node/index.js'
import { warnOfLostSettings } from '../../src/node/lost-settings.js'
import { flagOf, type SettingTable, variableOf } from '../../src/node/settings/kinds.js'
import { parseClusterSecrets, readClusterSecrets, readSecrets } from '../../src/node/settings/secret-file.js'
import { joinOptions } from '../../src/node/settings/settings.js'
import { SETTINGS } from '../../src/node/settings/table.js'
import { sourcesOf } from '../../src/node/settings/tls.js'
import { folderForTest } from '../support/folders.js'
import { Authority } from '../transport/tls-certificates.js'

const REQUIRED = { SKEIN_CLUSTER: 'shop', SKEIN_LISTEN: '127.0.0.1:0' }
const SECRET = '6f1c0d2a9b8e47c3a5d4e3f2a1b0c9d8'
const authority = new Authority('ours')
const [TLS, OTHER_TLS] = [authority.issue({ hosts: ['a'] }), authority.issue({ hosts: ['b'] })]

/** The warnings and the error of `action`. */
function reportOf(action: () => unknown): string {
  const lines: unknown[] = []
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation((text) => void lines.push(text))
  try {
    action()
  } catch (error) {
    lines.push(error)
  }
  warn.mockRestore()
  return lines.join('\n')
}

function agentOptions(args: readonly string[], env: Record<string, string>): JoinOptions {
  const command = agentCommand()
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
    .action(() => {})
  // Commander reads the TLS variables from the process.
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  try {
    const flags = flagsOf(
      command.parse(['--cluster', 'c', '--listen', 'a:1', ...args], { from: 'user' }),
      env,
    )
    sourcesOf(flags, env)
    return joinOptions(flags)
  } finally {
    vi.unstubAllEnvs()
  }
}

const agentReport = (args: readonly string[], env = {}) => reportOf(() => agentOptions(args, env))

function fileWith(content: unknown, name = 'file', folder = folderForTest()): string {
  writeFileSync(join(folder, name), content as string)
  return join(folder, name)
}

function tlsFolder(): string {
  const { cert, key, ca } = OTHER_TLS
  const folder = folderForTest()
  for (const [name, text] of Object.entries({ 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca }))
    fileWith(text, name, folder)
  return folder
}

const TIMES = { stableAfterMs: 30_000, downAllWhenUnstableMs: 40_000, downRemovalMarginMs: 50_000 }
const CODE = {
  ...{
    name: 'code',
    listen: 'code:1',
    advertise: 'code:2',
    seeds: ['code:3'],
    nodeId: 'code',
    roles: ['code'],
  },
  ...{ zone: 'code', host: 'code', dataCenter: 'code', dataCenterContacts: ['code:4'], minMembers: 2 },
  ...{ joinTimeoutMs: 1, foundAloneAfterMs: 1, failoverAfterMs: 1, rejoin: true, dataDir: 'code' },
  metadata: { rack: 'code', tier: 'code' },
  secret: ['code'],
  tls: { cert: TLS.cert, key: TLS.key, ca: TLS.ca },
  downing: staticQuorum({ ...TIMES, quorumSize: 2, role: 'code' }),
  management: {
    listen: 'code:5',
    token: 'code',
    readToken: 'code',
    tls: true,
    allowedHosts: ['code'],
    dashboard: false,
  },
  bootstrap: {
    discovery: staticDiscovery(['code:6']),
    requiredContactPoints: 2,
    probeIntervalMs: 1,
    stableMarginMs: 1,
    newClusterEnabled: false,
    allowPlainHttp: true,
  },
  onOtherCluster: 'tell',
  transport: 'net',
  unixSockets: false,
} satisfies JoinOptions
const REFEREE = keepReferee({ ...TIMES, address: 'code:7', downAllIfLessThanNodes: 2 })
const LEASED = leaseMajority({ ...TIMES, lease: fileLease('code', { ttlMs: 900 }), acquireDelayMs: 1 })

/** A value, and the only option that it changes or the report that it causes. */
type Row = readonly [
  value: string | (() => string),
  effect: string | RegExp,
  downing?: JoinOptions['downing'],
]
const secretFile = () => fileWith(SECRET)
const OVERRIDES: Record<keyof typeof SETTINGS, Row> = {
  cluster: ['env', 'name'],
  listen: ['env:1', 'listen'],
  advertise: ['env:1', 'advertise'],
  seeds: ['env:1', 'seeds'],
  nodeId: ['env', 'nodeId'],
  roles: ['env', 'roles'],
  zone: ['env', 'zone'],
  host: ['env', 'host'],
  dataCenter: ['env', 'dataCenter'],
  dataCenterContacts: ['env:1', 'dataCenterContacts'],
  minMembers: ['7', 'minMembers'],
  joinTimeoutMs: ['7', 'joinTimeoutMs'],
  foundAloneAfterMs: ['0', 'foundAloneAfterMs'],
  failoverAfterMs: ['7', 'failoverAfterMs'],
  onOtherCluster: ['join', 'onOtherCluster'],
  rejoin: ['false', 'rejoin'],
  dataDir: ['env', 'dataDir'],
  transport: ['auto', 'transport'],
  unixSockets: ['true', 'unixSockets'],
  metadata: ['rack=env', 'metadata.rack'],
  secretFile: [secretFile, 'secret'],
  secret: [SECRET, 'secret'],
  tlsDir: [tlsFolder, 'tls'],
  tlsCertFile: [() => fileWith(OTHER_TLS.cert), /SKEIN_TLS_(KEY|CERT)_FILE/],
  tlsKeyFile: [() => fileWith(OTHER_TLS.key), /SKEIN_TLS_KEY_FILE/],
  tlsCaFile: [() => fileWith(`${TLS.ca}${new Authority('next').issue({ hosts: ['a'] }).ca}`), 'tls'],
  tlsCrlFile: [secretFile, /SKEIN_TLS_CRL_FILE/],
  tlsPfxFile: [secretFile, /pfx/i],
  tlsPassphraseFile: ['missing', /SKEIN_TLS_PASSPHRASE_FILE/],
  downing: ['keepMajority', /SKEIN_DOWNING replaces the strategy staticQuorum/],
  stableAfterMs: ['7000', 'downing.stableAfterMs'],
  downAllWhenUnstableMs: ['7000', 'downing.downAllWhenUnstableMs'],
  downRemovalMarginMs: ['7000', 'downing.downRemovalMarginMs'],
  countRole: ['env', 'downing.settings.role', LEASED],
  quorumSize: ['7', 'downing.settings.quorumSize'],
  referee: ['env:1', 'downing.settings.address', REFEREE],
  downAllIfLessThan: ['7', 'downing.settings.downAllIfLessThanNodes', REFEREE],
  downIfAlone: ['true', 'downing.settings.downIfAlone', keepOldest({ ...TIMES, downIfAlone: false })],
  leaseFile: ['env', 'downing.lease', LEASED],
  leaseTtlMs: ['700', /SKEIN_LEASE_TTL_MS goes with/, LEASED],
  management: ['env:1', 'management.listen'],
  managementTokenFile: [secretFile, 'management.token'],
  managementReadTokenFile: [secretFile, 'management.readToken'],
  managementTls: ['false', 'management.tls'],
  managementAllowedHosts: ['env', 'management.allowedHosts'],
  discovery: ['static:env:1', 'bootstrap.discovery'],
  requiredContactPoints: ['7', 'bootstrap.requiredContactPoints'],
  probeIntervalMs: ['7', 'bootstrap.probeIntervalMs'],
  stableMarginMs: ['7', 'bootstrap.stableMarginMs'],
  newCluster: ['true', 'bootstrap.newClusterEnabled'],
  allowPlainContactPoints: ['false', 'bootstrap.allowPlainHttp'],
}

/** The paths at which two sets of options differ. */
function differences(before: object, after: object): string[] {
  return Object.keys({ ...before, ...after }).flatMap((key) => {
    const [a, b] = [Reflect.get(before, key), Reflect.get(after, key)]
    if (/^(metadata|management|bootstrap|downing|settings)$/.test(key))
      return differences(a, b).map((path) => `${key}.${path}`)
    return a === b || typeof b === 'function' ? [] : [key]
  })
}

describe.each(Object.entries(SETTINGS as SettingTable))('%s', (name, setting) => {
  const [variable, flag] = [variableOf(name), flagOf(name, setting)]

  it('is reported if it is empty', () => {
    expect(reportOf(() => optionsFromEnv({ ...REQUIRED, [variable]: '' }))).toContain(variable)
    for (const args of [[], ['--from-env']]) expect(agentReport(args, { [variable]: '' })).toContain(variable)
    expect(agentReport([`${flag}=`])).toContain(flag)
  })

  it('is suggested if it is misspelled', () => {
    const env = { ...REQUIRED, [variable + variable.at(-1)]: SECRET }
    for (const report of [reportOf(() => optionsFromEnv(env)), agentReport([], env)]) {
      expect(report).toContain(`Did you mean ${variable}?`)
      expect(report).not.toContain(SECRET)
    }
  })

  it('overrides only its own field of the code, or is reported', () => {
    const [value, effect, downing = CODE.downing] = OVERRIDES[name as keyof typeof SETTINGS]
    const code = { ...CODE, downing }
    const merge = () => optionsFromEnv({ [variable]: typeof value === 'string' ? value : value() }, code)
    if (typeof effect === 'string') expect(differences(code, merge())).toEqual([effect])
    else expect(reportOf(merge)).toMatch(effect)
  })
})

it.each([
  ['', { SKEIN_SECRET: SECRET }, /SKEIN_SECRET is ignored.*--from-env/],
  ['', { SKEIN_SECRET_FILE: 'file' }, /SKEIN_SECRET_FILE is ignored.*--from-env/],
  ['--from-env --zone a', { SKEIN_ZONE: 'b' }, /--zone takes precedence/],
  ['--seeds a:1 --seeds b:1', {}, /--seeds is repeated/],
  ['--zone a --no-rejoin --metadata a=1 --metadata b=2', { SKEIN_ZONE: 'a', SKEIN_REJOIN: '0' }, /^$/],
  ['', { SKEIN_PORT: 'tcp://a:1', SKEIN_SERVICE_HOST: 'a', SKEIN_HTTP_PORT_80_TCP_ADDR: 'a' }, /^$/],
])('an agent with %j and %j reports %s', (line, env, report) => {
  expect(agentReport(line.split(' ').filter(Boolean), env)).toMatch(report)
})

it('refuses to adjust a custom strategy', () => {
  const env = { ...REQUIRED, SKEIN_STABLE_AFTER_MS: '5000' }
  expect(() => optionsFromEnv(env, { downing: { ...keepMajority() } })).toThrow('custom')
})

it('reports a certificate that a file overrides', () => {
  const env = { ...REQUIRED, SKEIN_TLS_DIR: tlsFolder(), SKEIN_TLS_CA: `${TLS.ca}` }
  expect(reportOf(() => optionsFromEnv(env))).toContain('SKEIN_TLS_CA is ignored')
})

it('reports settings that do not reach the node', () => {
  const env = { ...REQUIRED, SKEIN_MANAGEMENT: 'a:1' }
  const report = (options: JoinOptions) => reportOf(() => warnOfLostSettings(options))
  expect([optionsFromEnv(env), { ...optionsFromEnv(env, {}) }].map((one) => report(one))).toEqual(['', ''])
  expect(report({ ...optionsFromEnv(env) })).toContain('management')
})

it.each([
  '# rotated in January',
  '-----BEGIN PRIVATE KEY-----',
  '================',
  `#${SECRET}`,
  '#production-secret',
  '// the secret of orders',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: a substitution that did not happen
  ...['${ORDERS_CLUSTER_SECRET}', '"${SECRET:-some-default}"', 'SKEIN_SECRET=${SECRET}'],
  '$ORDERS_CLUSTER_SECRET',
  '$(openssl rand -hex 32)',
  '<your secret goes here>',
  'CHANGE_ME_BEFORE_USE',
  `${SECRET} # new`,
  '{{ .Values.secret }}',
  ...['#rotated-2026-01-01', '#NOTE:rotate-this-one', '#Production_Secret', '//old-secret-below'],
  // biome-ignore lint/suspicious/noTemplateCurlyInString: a substitution that did not happen
  ...['prod-${CLUSTER_SECRET}', '${env:CLUSTER_SECRET}', '${ssm:/orders/secret}', '${CLUSTER_SECRET:+x}'],
  ...['#{CLUSTER_SECRET}#', '__CLUSTER_SECRET__', '@CLUSTER_SECRET@', '$cluster_secret_name'],
  ...['<%= @cluster_secret %>', '<your-secret-here-123>'],
])('refuses the line %j of a secret file, without quoting it', (line) => {
  const file = fileWith(`\ufeff${SECRET}\r\n\r\n${line}\r\n`)
  for (const read of [readSecrets, readClusterSecrets]) {
    expect(() => read(file)).toThrow(/line 3 has a (comment|placeholder)/)
    expect(reportOf(() => read(file))).not.toContain(line)
  }
  expect(() => optionsFromEnv({ SKEIN_SECRET: line })).toThrow('SKEIN_SECRET is invalid: line 1 has a')
})

it('accepts random secrets of the usual alphabets', () => {
  const printable = Array.from({ length: 94 }, (_, i) => String.fromCharCode(33 + i))
  const secrets = [/[\da-f]/, /[a-z]/, /[\w-]/, /[a-z\d+/]/i, /./].flatMap((alphabet) => {
    const unit = fc.constantFrom(...printable.filter((one) => alphabet.test(one)))
    return fc.sample(fc.noBias(fc.string({ unit, minLength: 16, maxLength: 16 })), { seed: 1, numRuns: 5000 })
  })
  expect(secrets.flatMap(parseClusterSecrets)).toEqual(secrets)
})

it.each<[string, Record<string, string>, JoinOptions['secret']]>([
  ['', {}, undefined],
  ['--no-secret', {}, false],
  ['--secret-file FILE --no-secret', {}, [SECRET, false]],
  ['--from-env', { SKEIN_SECRET: 'false' }, false],
  ['--from-env', { SKEIN_SECRET: `${SECRET}\n` }, [SECRET]],
  ['--from-env', { SKEIN_SECRET: `${SECRET}\nfalse` }, [SECRET, false]],
  ['--from-env --secret-file FILE', { SKEIN_SECRET: 'false' }, [SECRET, false]],
])('an agent with %j and %j has the secret %j', (line, env, secret) => {
  const args = line.replace('FILE', secretFile()).split(' ').filter(Boolean)
  expect(agentOptions(args, env).secret).toEqual(secret)
})

it('keeps a SKEIN_SECRET that the program passes on by itself', () => {
  const secret = `${SECRET}\n`
  expect(optionsFromEnv({ SKEIN_SECRET: secret }, { secret }).secret).toBe(secret)
})

it.each([SECRET, '//8keyAbCdEf0123456789==', '#x7!Qp2$Lm9&Zr4*', 'correct horse battery staple'])(
  'accepts the secret %j',
  (line) => {
    expect(reportOf(() => readClusterSecrets(fileWith(line)))).toBe('')
  },
)

it.each([
  [{ stableAfterMs: 1 }, 'stableAfterMs in the options of the downing strategy'],
  [{ readToken: SECRET }, 'management.readToken'],
  [{ heartbeatInterval: 1 }, 'heartbeat.intervalMs'],
  [{ heartbeat: { detectWithinMs: 1 } }, 'detection.detectWithinMs'],
  [{ detection: { failoverAfterMs: 1 } }, 'failoverAfterMs at the top level'],
  [{ cluster: 'a' }, 'name'],
  [{ management: { port: 7626 } }, 'management.listen'],
  [{ seedAddresses: [] }, 'seeds or seedNodeTimeoutMs'],
])('for %j it suggests %s', (options, meant) => {
  expect(() => describeOptions({ name: 'a', listen: 'a:1', ...(options as object) })).toThrow(
    `expected ${meant} (`,
  )
})
