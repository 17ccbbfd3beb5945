import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { type AgentFlags, agentCommand } from '../../src/cli/agent-command.js'
import { whole } from '../../src/cli/flag-parser.js'
import { resolveOptions } from '../../src/cluster/options/resolve.js'
import { misplacedFlag } from '../../src/node/settings/downing.js'
import { joinOptions, managementFault } from '../../src/node/settings/settings.js'
import { folderForFile } from '../support/folders.js'

const BASE: AgentFlags = { cluster: 'orders', listen: '127.0.0.1:7355', transport: 'net', json: false }

function resolved(flags: Partial<AgentFlags>) {
  return resolveOptions(joinOptions({ ...BASE, ...flags }), () => true)
}

describe('the flags of skein agent', () => {
  it('set no options when omitted', () => {
    const { options, origins } = resolved({})
    expect(options.downing.name).toBe('keepMajority')
    for (const path of ['downing', 'roles', 'joinTimeoutMs']) expect(origins.get(path)).toBe('default')
    expect(origins.get('nodeId')).toBe('derived')
    expect(origins.get('seeds')).toBe('derived')
  })

  it('become the options of the library', () => {
    const { options } = resolved({
      seeds: ['a:1', 'b:2'],
      nodeId: 'n1',
      roles: ['api', 'web'],
      downing: 'keepMajority',
      stableAfterMs: 3000,
      joinTimeoutMs: 9000,
    })
    expect(options).toMatchObject({
      name: 'orders',
      nodeId: 'n1',
      roles: ['api', 'web'],
      joinTimeoutMs: 9000,
      downing: { name: 'keepMajority', stableAfterMs: 3000 },
    })
    expect(options.seeds).toHaveLength(2)
  })

  it('--stable-after-ms alone selects keepMajority', () => {
    expect(resolved({ stableAfterMs: 4000 }).options.downing).toMatchObject({
      name: 'keepMajority',
      stableAfterMs: 4000,
    })
    expect(resolved({ downing: 'manual' }).options.downing.name).toBe('manual')
  })

  it('choose every strategy, each with its own options', () => {
    const strategy = (flags: Partial<AgentFlags>) => resolved(flags).options.downing
    expect(strategy({ downing: 'staticQuorum', quorumSize: 3, countRole: 'core' }).settings).toEqual({
      quorumSize: 3,
      role: 'core',
    })
    expect(strategy({ downing: 'keepReferee', referee: 'a:1', downAllIfLessThan: 2 }).settings).toEqual({
      address: 'a:1',
      downAllIfLessThanNodes: 2,
    })
    expect(strategy({ downing: 'keepOldest', downIfAlone: false }).settings).toEqual({ downIfAlone: false })
    const leased = strategy({ downing: 'leaseMajority', leaseFile: '/x', leaseTtlMs: 5000 })
    expect(leased).toMatchObject({ name: 'leaseMajority', lease: { ttlMs: 5000 } })
    expect(strategy({ downing: 'downAll', downAllWhenUnstableMs: 0, downRemovalMarginMs: 9 })).toMatchObject({
      name: 'downAll',
      downAllWhenUnstableMs: 0,
      downRemovalMarginMs: 9,
    })
    expect(strategy({ downing: 'unsafeAutoDown', stableAfterMs: 7000 })).toMatchObject({
      stableAfterMs: 7000,
    })
    expect(() => strategy({ downing: 'staticQuorum' })).toThrowError(/downing.quorumSize is undefined/)
    expect(() => strategy({ downing: 'leaseMajority' })).toThrowError(/downing.lease is undefined/)
  })

  it('of another strategy are refused, not ignored', () => {
    expect(misplacedFlag({ ...BASE, downing: 'keepMajority', countRole: 'core' })).toBeUndefined()
    expect(misplacedFlag({ ...BASE, downing: 'keepMajority', downIfAlone: true })).toBeUndefined()
    expect(misplacedFlag({ ...BASE, downing: 'keepMajority', quorumSize: 3 })).toBe(
      '--quorum-size goes with --downing staticQuorum, not with keepMajority',
    )
    expect(misplacedFlag({ ...BASE, downing: 'downAll', downIfAlone: false })).toMatch(
      /^--no-down-if-alone goes/,
    )
    expect(misplacedFlag({ ...BASE, leaseFile: '/x' })).toMatch(/leaseMajority, not with keepMajority$/)
  })

  it('adjust the default strategy without --downing', () => {
    expect(misplacedFlag({ ...BASE, countRole: 'core' })).toBeUndefined()
    expect(resolved({ countRole: 'core' }).options.downing).toMatchObject({
      name: 'keepMajority',
      settings: { role: 'core' },
    })
  })

  it('are validated by the library', () => {
    expect(() => resolved({ seeds: ['a'] })).toThrowError(expect.objectContaining({ path: 'seeds[0]' }))
  })

  it('whole numbers only', () => {
    expect(whole('0')).toBe(0)
    expect(whole('999999999')).toBe(999_999_999)
    for (const text of ['', '-1', '1.5', '1e3', '9999999999', 'ten']) expect(() => whole(text)).toThrow()
  })

  it('each flag is described', () => {
    const help = agentCommand().helpInformation()
    for (const flag of [
      '--cluster',
      '--listen',
      '--advertise',
      '--seeds',
      '--node-id',
      '--roles',
      '--json',
    ]) {
      expect(help).toContain(flag)
    }
  })
})

describe('argument parsing of skein agent', () => {
  let folder: string

  beforeAll(() => {
    folder = folderForFile()
    writeFileSync(join(folder, 'secrets'), 'the new secret of all\nthe old secret of all\n')
    writeFileSync(join(folder, 'empty'), '\n')
  })

  /** Returns the parsed result, or the error message. */
  function read(...words: string[]): AgentFlags | string {
    const command = agentCommand()
      .exitOverride()
      .configureOutput({ outputError: () => {} })
      .action(() => {})
    const required = ['--cluster', 'orders', '--listen', '10.0.0.5:7355']
    try {
      return command.parse([...required, ...words], { from: 'user' }).opts<AgentFlags>()
    } catch (error) {
      return (error as Error).message
    }
  }

  it('configures a management server and a bootstrap', () => {
    const found = ['--discovery', 'dns:_management._tcp.orders', '--discovery', 'static:a:7626,b']
    const others = ['--management', '10.0.0.5:7626', '--required-contact-points', '2', '--no-new-cluster']
    const flags = read(...found, ...others, '--management-token-file', join(folder, 'secrets')) as AgentFlags
    expect(managementFault(flags)).toBeUndefined()
    const { management, bootstrap } = joinOptions(flags)
    expect(management).toEqual({
      listen: '10.0.0.5:7626',
      token: ['the new secret of all', 'the old secret of all'],
    })
    expect(bootstrap).toMatchObject({ requiredContactPoints: 2, newClusterEnabled: false })
    expect(bootstrap!.discovery.name).toBe('dns _management._tcp.orders + static a:7626, b')
  })

  it('sets secrets, metadata and minMembers', () => {
    const words = ['--metadata', 'zone=a', '--metadata', 'note=x=y', '--min-members', '3']
    const flags = read(...words, '--secret-file', join(folder, 'secrets')) as AgentFlags
    expect(joinOptions(flags)).toMatchObject({
      metadata: { zone: 'a', note: 'x=y' },
      minMembers: 3,
      secret: ['the new secret of all', 'the old secret of all'],
    })
  })

  it.each([
    [['--discovery', 'consul:orders'], /expected static:/],
    [['--discovery', 'static'], /expected static:/],
    [['--discovery', 'kubernetes:No Such'], /lower-case letters/],
    [['--discovery', 'dns:orders', '--seeds', 'a:1'], /cannot be used with/],
    [['--metadata', 'zone'], /expected key=value/],
    [['--secret-file', 'none'], /cannot be read: ENOENT/],
    [['--required-contact-points', 'most'], /whole number/],
  ])('rejects invalid values: %s', (words, message) => {
    expect(read(...words)).toMatch(message)
  })

  it('reports an empty TLS flag as a usage error', async () => {
    const command = agentCommand()
      .exitOverride()
      .configureOutput({ writeErr() {} })
    const words = ['--cluster', 'c', '--listen', '127.0.0.1:0', '--tls-dir', '']
    await expect(command.parseAsync(words, { from: 'user' })).rejects.toMatchObject({
      code: 'commander.error',
      message: expect.stringContaining('--tls-dir or SKEIN_TLS_DIR is empty'),
    })
  })

  it('rejects an empty secret file', () => {
    expect(read('--secret-file', join(folder, 'empty'))).toMatch(/nothing in it/)
  })

  it.each([
    [['--management-token-file', 'secrets'], /goes with --management/],
    [['--discovery', 'dns:orders'], /goes with --management/],
    [['--discovery', 'dns:orders', '--management', 'a:1'], /--required-contact-points <n>: a majority/],
    [['--probe-interval-ms', '9'], /^--probe-interval-ms goes with --discovery/],
    [['--no-new-cluster'], /^--no-new-cluster goes with --discovery/],
  ])('rejects incomplete combinations: %s', (words, message) => {
    const given = words.map((word) => (word === 'secrets' ? join(folder, word) : word))
    expect(managementFault(read(...given) as AgentFlags)).toMatch(message)
  })
})
