import { describe, expect, it } from 'vitest'
import { InvalidOptionError } from '../../src/base/options/invalid-option.js'
import { memoryLease } from '../../src/cluster/lease/memory-lease.js'
import { leaseMajority } from '../../src/cluster/options/lease-majority.js'
import type { MemberOptions } from '../../src/cluster/options/member-options.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import { keepReferee } from '../../src/membership/downing/strategies/keep-referee.js'
import {
  type LeaseMajorityRule,
  leaseMajorityRule,
} from '../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../src/membership/downing/strategies/manual.js'
import { staticQuorum } from '../../src/membership/downing/strategies/static-quorum.js'
import { unsafeAutoDown } from '../../src/membership/downing/strategies/unsafe-auto-down.js'

const BASE: MemberOptions = { name: 'orders', listen: '127.0.0.1:7355' }
const OWN_STRATEGY = { name: 'own', decide: () => ({ decision: 'downNothing', evidence: {} }) } as const

type Loose = Record<string, unknown>

function resolve(extra: Loose = {}, native = true) {
  return resolveOptions({ ...BASE, ...extra } as MemberOptions, () => native)
}

function fault(extra: Loose, native = true): InvalidOptionError {
  try {
    resolve(extra, native)
  } catch (error) {
    expect(error).toBeInstanceOf(InvalidOptionError)
    const fault = error as InvalidOptionError
    expect(fault.code).toBe('ERR_SKEIN_INVALID_OPTION')
    expect(fault.message).toContain(fault.path)
    expect(fault.message).toContain(fault.expectation)
    return fault
  }
  throw new Error('accepted')
}

function seeds(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `10.0.0.1:${1000 + i}`)
}

function heartbeat(h: Loose): Loose {
  return { heartbeat: h }
}

function dial(d: Loose): Loose {
  return { dial: d }
}

function detection(detectWithinMs: number): Loose {
  return { detection: { detectWithinMs } }
}

function ownTimes(rest: Loose): Loose {
  return { ...OWN_STRATEGY, stableAfterMs: 1000, ...rest }
}

function leased(rule: LeaseMajorityRule = {}) {
  return leaseMajority({ lease: memoryLease(), ...rule })
}

/** For each limit: the last valid value, the first invalid one, and the path in the error. */
const EDGES: readonly [title: string, valid: Loose, invalid: Loose, path: string][] = [
  ['name of one byte', { name: 'x' }, { name: '' }, 'name'],
  ['name of 255 bytes', { name: 'x'.repeat(255) }, { name: 'x'.repeat(256) }, 'name'],
  ['name counted in bytes', { name: 'é'.repeat(127) }, { name: 'é'.repeat(128) }, 'name'],
  ['name of printable text', { name: 'a b' }, { name: 'a\nb' }, 'name'],
  ['name is well-formed', { name: '\u{1f986}' }, { name: '\ud83e' }, 'name'],
  ['name is text', { name: '5' }, { name: 5 }, 'name'],
  ['nodeId of 255 bytes', { nodeId: 'n'.repeat(255) }, { nodeId: 'n'.repeat(256) }, 'nodeId'],
  ['listen is given', { listen: 'localhost:0' }, { listen: undefined }, 'listen'],
  ['listen port', { listen: '127.0.0.1:65535' }, { listen: '127.0.0.1:65536' }, 'listen'],
  ['listen has a port', { listen: { host: 'a', port: 1 } }, { listen: 'a' }, 'listen'],
  [
    'listen in two parts',
    { listen: { host: '::1', port: 0 } },
    { listen: { host: '[::1]', port: 0 } },
    'listen',
  ],
  [
    'listen port is whole',
    { listen: { host: 'a', port: 1 } },
    { listen: { host: 'a', port: 1.5 } },
    'listen',
  ],
  ['listen on a literal', { listen: '10.0.0.1:1' }, { listen: '10.0.0.256:1' }, 'listen'],
  ['advertise names a host', { advertise: 'db-1.local:1' }, { advertise: 'db 1:1' }, 'advertise'],
  ['every interface v4', { listen: '0.0.0.0:1', advertise: 'a:1' }, { listen: '0.0.0.0:1' }, 'advertise'],
  ['every interface v6', { listen: '[::]:1', advertise: 'a:1' }, { listen: '[::]:1' }, 'advertise'],
  ['advertise is an interface', { advertise: '[::1]:1' }, { advertise: '[0:0::0]:1' }, 'advertise'],
  ['at least one seed', { seeds: seeds(1) }, { seeds: [] }, 'seeds'],
  ['64 seeds', { seeds: seeds(64) }, { seeds: seeds(65) }, 'seeds'],
  ['seed port', { seeds: ['a:1'] }, { seeds: ['a:0'] }, 'seeds[0]'],
  ['role of 64 bytes', { roles: ['r'.repeat(64)] }, { roles: ['r'.repeat(65)] }, 'roles[0]'],
  ['32 roles', { roles: seeds(32) }, { roles: seeds(33) }, 'roles'],
  ['roles are a list', { roles: [] }, { roles: 'api' }, 'roles'],
  ['version of 64 bytes', { appVersion: 'v'.repeat(64) }, { appVersion: 'v'.repeat(65) }, 'appVersion'],
  ['version is text', { appVersion: Promise.resolve('1') }, { appVersion: 1 }, 'appVersion'],
  ['metadata', { metadata: { zone: '' } }, { metadata: { zone: 1 } }, 'metadata.zone'],
  ['one member at least', { minMembers: 1 }, { minMembers: 0 }, 'minMembers'],
  ['12,288 members at most', { minMembers: 12_288 }, { minMembers: 12_289 }, 'minMembers'],
  [
    'members of a role',
    { minMembersByRole: { db: 1 } },
    { minMembersByRole: { db: 0 } },
    'minMembersByRole.db',
  ],
  ['a role is named', { minMembersByRole: {} }, { minMembersByRole: { '': 1 } }, 'minMembersByRole'],
  [
    'compatibility',
    { compatibility: { schema: '4' } },
    { compatibility: { schema: 4 } },
    'compatibility.schema',
  ],
  [
    '32 lines of configuration',
    { compatibility: Object.fromEntries(seeds(29).map((key) => [key, 'x'])) },
    { compatibility: Object.fromEntries(seeds(30).map((key) => [key, 'x'])) },
    'compatibility',
  ],
  [
    'lines of 255 bytes',
    { compatibility: { k: 'x'.repeat(239) } },
    { compatibility: { k: 'x'.repeat(240) } },
    'compatibility',
  ],
  ['compatibilityCheck', { compatibilityCheck: 'warn' }, { compatibilityCheck: 'off' }, 'compatibilityCheck'],
  ['weakly up, or never', { weaklyUpAfterMs: 0 }, { weaklyUpAfterMs: -1 }, 'weaklyUpAfterMs'],
  ['founding alone at last', { foundAloneAfterMs: 100 }, { foundAloneAfterMs: 99 }, 'foundAloneAfterMs'],
  [
    'founding alone, or never',
    { foundAloneAfterMs: false },
    { foundAloneAfterMs: true },
    'foundAloneAfterMs',
  ],
  ['meeting another cluster', { onOtherCluster: 'tell' }, { onOtherCluster: 'merge' }, 'onOtherCluster'],
  ['coming back', { rejoin: true }, { rejoin: 'yes' }, 'rejoin'],
  ['transport by name', { transport: 'net' }, { transport: 'udp' }, 'transport'],
  ['aggregation', { aggregation: 'any' }, { aggregation: 'all' }, 'aggregation'],
  [
    'downing strategy',
    { downing: { ...OWN_STRATEGY, stableAfterMs: 0 } },
    { downing: 'keepMajority' },
    'downing',
  ],
  [
    'stableAfterMs of a strategy',
    { downing: { ...OWN_STRATEGY, stableAfterMs: 1000 } },
    { downing: { ...OWN_STRATEGY, stableAfterMs: 999 } },
    'downing.stableAfterMs',
  ],
  [
    'stableAfterMs at most',
    { downing: keepMajority({ stableAfterMs: 600_000 }) },
    { downing: keepMajority({ stableAfterMs: 600_001 }) },
    'downing.stableAfterMs',
  ],
  [
    'unstable at least',
    { downing: ownTimes({ downAllWhenUnstableMs: 0 }) },
    { downing: ownTimes({ downAllWhenUnstableMs: -1 }) },
    'downing.downAllWhenUnstableMs',
  ],
  [
    'margin at most',
    { downing: ownTimes({ downRemovalMarginMs: 600_000 }) },
    { downing: ownTimes({ downRemovalMarginMs: 600_001 }) },
    'downing.downRemovalMarginMs',
  ],
  [
    'settings are plain',
    { downing: ownTimes({ settings: { a: 1, b: 'x', c: true } }) },
    { downing: ownTimes({ settings: { a: [] } }) },
    'downing.settings',
  ],
  [
    'a quorum',
    { downing: staticQuorum({ quorumSize: 1 }) },
    { downing: staticQuorum({ quorumSize: 0 }) },
    'downing.quorumSize',
  ],
  [
    'a quorum is given',
    { downing: staticQuorum({ quorumSize: 12_288 }) },
    { downing: staticQuorum({} as never) },
    'downing.quorumSize',
  ],
  [
    'a counted role',
    { downing: keepMajority({ role: 'r'.repeat(64) }) },
    { downing: keepMajority({ role: '' }) },
    'downing.role',
  ],
  [
    'a referee',
    { downing: keepReferee({ address: 'a:1' }) },
    { downing: keepReferee({ address: 'a' }) },
    'downing.address',
  ],
  [
    'least members of a referee',
    { downing: keepReferee({ address: 'a:1', downAllIfLessThanNodes: 1 }) },
    { downing: keepReferee({ address: 'a:1', downAllIfLessThanNodes: 0 }) },
    'downing.downAllIfLessThanNodes',
  ],
  [
    'a bare timeout',
    { downing: unsafeAutoDown({ afterMs: 1000 }) },
    { downing: unsafeAutoDown({ afterMs: 0 }) },
    'downing.afterMs',
  ],
  ['a lease', { downing: leased() }, { downing: leaseMajorityRule() }, 'downing.lease'],
  [
    'a lease is one',
    { downing: leased() },
    { downing: leaseMajority({ lease: { ttlMs: 1000 } as never }) },
    'downing.lease',
  ],
  [
    'the delay of a lease',
    { downing: leased({ acquireDelayMs: 60_000 }) },
    { downing: leased({ acquireDelayMs: 60_001 }) },
    'downing.acquireDelayMs',
  ],
  [
    'the release of a lease',
    { downing: leased({ releaseAfterMs: 1000 }) },
    { downing: leased({ releaseAfterMs: 999 }) },
    'downing.releaseAfterMs',
  ],
  [
    'a lease ends before the next decision',
    { downing: leased({ stableAfterMs: 10_001 }) },
    { downing: leased({ stableAfterMs: 10_000 }) },
    'downing.stableAfterMs',
  ],
  [
    'no node gives up while it requests a lease',
    { downing: leased({ downAllWhenUnstableMs: 7001 }) },
    { downing: leased({ downAllWhenUnstableMs: 7000 }) },
    'downing.downAllWhenUnstableMs',
  ],
  ['detection in time', detection(250), detection(0), 'detection.detectWithinMs'],
  ['detection in ten minutes', detection(600_000), detection(600_001), 'detection.detectWithinMs'],
  [
    'a mistake in a million days',
    { detection: { mistakesPerNodeDay: 1e-6 } },
    { detection: { mistakesPerNodeDay: 0 } },
    'detection.mistakesPerNodeDay',
  ],
  [
    'bytes are whole',
    { detection: { bytesPerSecond: 2000 } },
    { detection: { bytesPerSecond: 2000.5 } },
    'detection.bytesPerSecond',
  ],
  [
    'an interval, or detection',
    { ...detection(1000), heartbeat: { echoEvery: 5 } },
    { ...detection(1000), heartbeat: { intervalMs: 100 } },
    'heartbeat.intervalMs',
  ],
  [
    'a pause, or detection',
    { ...detection(1000), heartbeat: { phiThreshold: 5 } },
    { ...detection(1000), heartbeat: { acceptablePauseMs: 2000 } },
    'heartbeat.acceptablePauseMs',
  ],
  ['observers at least', { observersMax: 1 }, { observersMax: 0 }, 'observersMax'],
  ['observers at most', { observersMax: 100 }, { observersMax: 101 }, 'observersMax'],
  ['join timeout', { joinTimeoutMs: 1001 }, { joinTimeoutMs: 99 }, 'joinTimeoutMs'],
  ['signal', { signal: new AbortController().signal }, { signal: {} }, 'signal'],
  ['logger', { logger: console }, { logger: { info: () => {} } }, 'logger'],
  [
    'beat interval at least',
    heartbeat({ intervalMs: 20 }),
    heartbeat({ intervalMs: 19 }),
    'heartbeat.intervalMs',
  ],
  [
    'beat interval at most',
    { ...heartbeat({ intervalMs: 60_000 }), maxLoopStallMs: 300_000 },
    heartbeat({ intervalMs: 60_001 }),
    'heartbeat.intervalMs',
  ],
  [
    'beat interval is whole',
    heartbeat({ intervalMs: 50 }),
    heartbeat({ intervalMs: 50.5 }),
    'heartbeat.intervalMs',
  ],
  [
    'phi',
    heartbeat({ phiThreshold: 0.5 }),
    heartbeat({ phiThreshold: Number.NaN }),
    'heartbeat.phiThreshold',
  ],
  ['window', heartbeat({ windowSize: 2 }), heartbeat({ windowSize: 1 }), 'heartbeat.windowSize'],
  ['echo', heartbeat({ echoEvery: 1 }), heartbeat({ echoEvery: 0 }), 'heartbeat.echoEvery'],
  [
    'deviation',
    heartbeat({ minStdDeviationMs: 1 }),
    heartbeat({ minStdDeviationMs: 0 }),
    'heartbeat.minStdDeviationMs',
  ],
  ['confirmation', dial({ confirmGoneMs: 0 }), dial({ confirmGoneMs: -1 }), 'dial.confirmGoneMs'],
  // Rules between options.
  [
    'pause >= interval',
    heartbeat({ intervalMs: 500, acceptablePauseMs: 500 }),
    heartbeat({ intervalMs: 500, acceptablePauseMs: 499 }),
    'heartbeat.acceptablePauseMs',
  ],
  [
    'stalled >= interval',
    heartbeat({ intervalMs: 500, stalledAfterMs: 500 }),
    heartbeat({ intervalMs: 500, stalledAfterMs: 499 }),
    'heartbeat.stalledAfterMs',
  ],
  ['pauses that fence', { fenceAfterMs: 500 }, { fenceAfterMs: 499 }, 'fenceAfterMs'],
  ['stall limit > stalled', { maxLoopStallMs: 2001 }, { maxLoopStallMs: 2000 }, 'maxLoopStallMs'],
  [
    'watched backoff >= first',
    dial({ backoffMinMs: 1000, backoffWatchedMaxMs: 1000 }),
    dial({ backoffMinMs: 1001, backoffWatchedMaxMs: 1000 }),
    'dial.backoffWatchedMaxMs',
  ],
  [
    'backoff >= watched backoff',
    dial({ backoffMaxMs: 1000, backoffWatchedMaxMs: 1000 }),
    dial({ backoffMaxMs: 999, backoffWatchedMaxMs: 1000 }),
    'dial.backoffMaxMs',
  ],
  [
    'seed timeout < join timeout',
    { joinTimeoutMs: 6000, seedNodeTimeoutMs: 5999 },
    { joinTimeoutMs: 6000, seedNodeTimeoutMs: 6000 },
    'seedNodeTimeoutMs',
  ],
  [
    'connect < join timeout',
    { seeds: ['a:1'], joinTimeoutMs: 1001, ...dial({ connectTimeoutMs: 1000 }) },
    { seeds: ['a:1'], joinTimeoutMs: 1000, ...dial({ connectTimeoutMs: 1000 }) },
    'dial.connectTimeoutMs',
  ],
  [
    'roll call < half of stableAfter',
    { downing: keepMajority({ stableAfterMs: 2000 }), rollCallTimeoutMs: 999 },
    { downing: keepMajority({ stableAfterMs: 2000 }), rollCallTimeoutMs: 1000 },
    'rollCallTimeoutMs',
  ],
]

describe('options at their edges', () => {
  for (const [title, valid, invalid, path] of EDGES) {
    it(title, () => {
      expect(() => resolve(valid)).not.toThrow()
      expect(fault(invalid).path).toBe(path)
    })
  }

  it('a strategy that never decides does not limit the roll call timeout', () => {
    expect(() => resolve({ downing: manual(), rollCallTimeoutMs: 60_000 })).not.toThrow()
  })
})

describe('unknown options', () => {
  it('are refused with the nearest known name', () => {
    expect(fault({ heartbeatt: {} }).message).toContain('heartbeat (no option has this name)')
    expect(fault({ seed: [] }).message).toContain('seeds')
    expect(fault({ nodeid: 'a' }).message).toContain('nodeId')
    expect(fault(heartbeat({ interval: 5 })).message).toContain('heartbeat.intervalMs')
    expect(fault(dial({ backoffMs: 5 })).path).toBe('dial.backoffMs')
    expect(fault({ listen: { host: 'a', prot: 1 } }).path).toBe('listen.prot')
  })

  it('are refused with a pointer to the reference if none is similar', () => {
    const { message } = fault({ zzzzzzzz: 1 })
    expect(message).toContain('docs/reference/options.md')
  })

  it('options that are not an object are refused', () => {
    for (const value of [undefined, null, 'orders', []]) {
      expect(() => resolveOptions(value as unknown as MemberOptions, () => true)).toThrow(InvalidOptionError)
    }
    expect(fault({ heartbeat: 5 }).path).toBe('heartbeat')
  })

  it('a long value is truncated in the error', () => {
    expect(fault({ nodeId: 'n'.repeat(5000) }).message.length).toBeLessThan(300)
  })
})

describe('defaults', () => {
  it('undefined means not given, everywhere', () => {
    const given = {
      nodeId: undefined,
      seeds: undefined,
      downing: undefined,
      heartbeat: { intervalMs: undefined },
    }
    const { options, origins } = resolve(given)
    expect(options.heartbeat.intervalMs).toBe(1000)
    expect(origins.get('heartbeat.intervalMs')).toBe('default')
    expect(options.downing.name).toBe('keepMajority')
  })

  it('several seeds have the same defaults, and a repeated seed counts once', () => {
    const { options } = resolve({ seeds: ['a:1', { host: 'a', port: 1 }, 'a:2'] })
    expect([options.downing.name, options.rejoin, options.seeds?.length]).toEqual(['keepMajority', true, 2])
  })

  it('nodeId defaults to the advertised address, and is unresolved until the port is known', () => {
    expect(resolve().options.nodeId).toBe('127.0.0.1:7355')
    expect(resolve({ advertise: 'db-1:0' }).options.nodeId).toBe('db-1:7355')
    expect(resolve({ advertise: 'db-1:99' }).options.nodeId).toBe('db-1:99')
    expect(resolve({ listen: 'localhost:0' }).options.nodeId).toBeUndefined()
    expect(resolve({ listen: 'localhost:0', nodeId: 'a' }).options.nodeId).toBe('a')
  })

  it('the net transport tolerates longer pauses, also as a fallback', () => {
    expect(resolve({}, true).options.heartbeat.acceptablePauseMs).toBe(2000)
    expect(resolve({}, false).options.heartbeat.acceptablePauseMs).toBe(5000)
    expect(resolve({ transport: 'net' }, true).options.heartbeat.acceptablePauseMs).toBe(5000)
    expect(resolve({ transport: 'native' }, false).options.heartbeat.acceptablePauseMs).toBe(2000)
    const given = { transport: 'net', ...heartbeat({ acceptablePauseMs: 1000 }) }
    expect(resolve(given).options.heartbeat.acceptablePauseMs).toBe(1000)
  })

  it('are derived from other options, so that no default breaks a rule', () => {
    const slow = resolve(heartbeat({ intervalMs: 20_000 }))
    expect(slow.options.heartbeat).toMatchObject({ acceptablePauseMs: 40_000, stalledAfterMs: 40_000 })
    expect(slow.options.maxLoopStallMs).toBe(80_000)
    expect(slow.origins.get('heartbeat.acceptablePauseMs')).toBe('derived')
    expect(slow.origins.get('maxLoopStallMs')).toBe('derived')
    const hasty = resolve({ joinTimeoutMs: 3000, downing: keepMajority({ stableAfterMs: 2000 }) })
    expect(hasty.options).toMatchObject({ seedNodeTimeoutMs: 1500, rollCallTimeoutMs: 500 })
    expect(hasty.origins.get('seedNodeTimeoutMs')).toBe('derived')
    expect(hasty.origins.get('rollCallTimeoutMs')).toBe('derived')
    const plain = resolve()
    expect(plain.options).toMatchObject({
      seedNodeTimeoutMs: 5000,
      rollCallTimeoutMs: 1000,
      maxLoopStallMs: 30_000,
    })
    expect(plain.origins.get('rollCallTimeoutMs')).toBe('default')
  })

  it('with seeds, a short join timeout shortens the connect timeout', () => {
    const { options, origins } = resolve({ seeds: ['a:1'], joinTimeoutMs: 1000 })
    expect([options.dial.connectTimeoutMs, origins.get('dial.connectTimeoutMs')]).toEqual([500, 'derived'])
    expect(resolve({ seeds: ['a:1'], joinTimeoutMs: 1001 }).options.dial.connectTimeoutMs).toBe(1000)
    expect(resolve({ joinTimeoutMs: 1000 }).options.dial.connectTimeoutMs).toBe(1000)
  })

  it('never cause an error, whichever one or two numeric options are set', () => {
    const { options, origins } = resolve()
    const at = (path: string) => path.split('.').reduce<unknown>((part, key) => (part as Loose)[key], options)
    const paths = [...origins.keys()].filter((path) => typeof at(path) === 'number')
    const set = (given: Loose, path: string, value: number): Loose => {
      const [first, second] = path.split('.') as [string, string?]
      return { ...given, [first]: second ? { ...(given[first] as Loose), [second]: value } : value }
    }
    const blamed = new Set<string>()
    const look = (given: Loose, ...named: string[]) => {
      try {
        resolve({ seeds: ['a:1'], ...given })
      } catch (error) {
        const { path } = error as InvalidOptionError
        if (!named.includes(path)) blamed.add(`${path} for ${named.join(' and ')}`)
      }
    }
    const values = [10, 100, 1000, 2000, 60_000, 2 ** 30]
    for (const path of paths) for (const value of values) look(set({}, path, value), path)
    const dials = paths.filter((path) => path.startsWith('dial.backoff'))
    for (const [one, other] of dials.flatMap((a) => dials.map((b) => [a, b] as const)))
      for (const value of values) look(set(set({}, one, 500), other, value), one, other)
    for (const stableAfterMs of [1000, 7000]) {
      look({ downing: keepMajority({ stableAfterMs }) })
      look({ downing: leaseMajority({ lease: memoryLease(), stableAfterMs }) }, 'downing.stableAfterMs')
    }
    expect(paths.length).toBeGreaterThan(25)
    expect([...blamed]).toEqual([])
  })

  it('repeated seeds and roles are dropped, in the order of first mention', () => {
    const { options } = resolve({ seeds: ['a:1', 'b:2', 'a:1'], roles: ['x', 'y', 'x'], downing: manual() })
    expect(options.seeds).toEqual([
      { host: 'a', port: 1 },
      { host: 'b', port: 2 },
    ])
    expect(options.roles).toEqual(['x', 'y'])
  })
})

it.each([{ secrets: 'hunter2' }, { secrets: ['hunter2'] }, { credentials: { key: 'hunter2' } }])(
  'hides the value of the unknown option %j',
  (given) => {
    const { message, value } = fault(given)
    expect(JSON.stringify([message, value])).not.toContain('hunter2')
  },
)
