/** Input files parse alike with all common line endings and blanks, or fail with the cause and path. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { readTextFile } from '../../src/base/options/text-file.js'
import { type AgentFlags, agentCommand } from '../../src/cli/agent-command.js'
import { decideFile } from '../../src/cli/decide/decide-command.js'
import { membersView } from '../../src/cli/operate/members-view.js'
import { fileDiscovery } from '../../src/discovery/file.js'
import { TraceDecoder } from '../../src/lab/accuracy/trace/decode-trace.js'
import { readTraceFile } from '../../src/lab/accuracy/trace/trace-file.js'
import { simulateCommand } from '../../src/lab/commands/simulate/simulate-command.js'
import { createTransport } from '../../src/node/index.js'
import { joinOptions } from '../../src/node/settings/settings.js'
import { folderForFile } from '../support/folders.js'
import { testCluster } from '../support/test-cluster.js'
import { Authority } from '../transport/tls-certificates.js'
import { SkeinProcess } from './process.js'
import { REFUSED_FORMS, SAVED_FORMS } from './saved-forms.js'

const folder = folderForFile()

let files = 0
function saved(content: Buffer | string): string {
  files += 1
  const path = join(folder, `brought-${files}`)
  writeFileSync(path, content)
  return path
}

/** Its errors are thrown. */
function quiet(command: Command): Command {
  return command.exitOverride().configureOutput({ writeErr: () => {} })
}

function agentFlags(...words: string[]): AgentFlags {
  const command = quiet(agentCommand()).action(() => {})
  return command.parse(['--cluster', 'c', '--listen', 'a:1', ...words], { from: 'user' }).opts()
}

const secretsOf = (content: Buffer | string) =>
  joinOptions(agentFlags('--secret-file', saved(content))).secret as string[]
const pointsOf = (path: string) => fileDiscovery(path).lookup(new AbortController().signal)
const simulatePlan = (path: string) => quiet(simulateCommand()).parseAsync(['--plan', path], { from: 'user' })

const SECRETS = ['the-new-secret-of-all', 'the-old-secret-of-all']
const SITUATION = {
  id: 'Zürich 🏔',
  strategy: 'keepMajority',
  self: 'A',
  members: ['A', 'B', 'C'].map((id) => ({ id, status: 'Up' })),
  unreachable: ['C'],
}
const VECTORS = `${JSON.stringify({ vectors: [SITUATION] }, null, 1)}\n`
const TRACE = `{"format":"skein-trace","version":1}
{"link":0,"observer":"a","subject":"b","intervalMs":20,"oneClock":true}
0,0,0,100
0,1,20000,
{"end":true,"beats":2}
`

describe.each(Object.entries(SAVED_FORMS))('with %s', (_, form) => {
  it('secrets and tokens are the same', () => {
    const content = form(`${SECRETS.join('\n')}\n`)
    expect(secretsOf(content)).toEqual(SECRETS)
    expect(agentFlags('--management-token-file', saved(content)).managementTokenFile).toEqual(SECRETS)
  })

  it('contact points are the same', async () => {
    for (const text of ['a:1\n# b:9\nb:2\n', '[\n"a:1", "b:2"]\n'])
      expect(await pointsOf(saved(form(text)))).toEqual([
        { host: 'a', port: 1 },
        { host: 'b', port: 2 },
      ])
  })

  it('situations are the same', () => {
    const lines = [...decideFile(readTextFile(saved(form(VECTORS)), 10_000))]
    expect(lines).toMatchObject([{ id: SITUATION.id, down: ['C'] }])
  })

  it('a plan is read to its last field', async () => {
    const path = saved(form('{\n"seed": 1, "nodes": 3,\n"faultsMs": -1 }\n'))
    await expect(simulatePlan(path)).rejects.toThrow(`${path}: the plan cannot be used: faultsMs is -1`)
  })

  it('traces are the same', async () => {
    for (const text of [TRACE, 'seq,send_us,recv_us\n0,0,100\n1,20000,\n'])
      expect((await readTraceFile(saved(form(text)))).links).toMatchObject([
        { sentMs: Float64Array.of(0, 20), arrivedMs: Float64Array.of(0.1, Number.POSITIVE_INFINITY) },
      ])
  })
})

it('the command reads situations through the same reader', async () => {
  const skein = new SkeinProcess(['decide', '--vectors', saved(`\uFEFF${VECTORS}`)])
  expect([await skein.ended, ...skein.lines]).toEqual([0, expect.stringContaining('down C')])
})

it('certificates are the same in every form, also the second of two authorities', async () => {
  const tls = new Authority('ours').issue({ hosts: ['127.0.0.1'] })
  const authorities = new Authority('theirs').pem
  const listen = '127.0.0.1:0'
  await using server = await createTransport({ listen, tls })
  server.handle('ping', () => 'pong')
  for (const form of Object.values(SAVED_FORMS)) {
    const read = (pem: string) => readFileSync(saved(form(pem.replaceAll('\r', ''))), 'utf8')
    const brought = { cert: read(tls.cert), key: read(tls.key), ca: `${read(authorities)}\n${read(tls.ca)}` }
    await using client = await createTransport({ listen, tls: brought })
    client.setTls(brought)
    expect(await client.request(server.address, 'ping', '')).toHaveLength(4)
  }
})

it('the lines of a trace do not depend on chunk boundaries', () => {
  fc.assert(
    fc.property(
      fc.constantFrom('a mark and CRLF', 'CR alone'),
      fc.integer({ min: 1, max: 9 }),
      (form, size) => {
        const bytes = Buffer.from(SAVED_FORMS[form]!('seq,send_us,recv_us\n0,0,100\n\n1,x,\n'))
        const decoder = new TraceDecoder()
        const read = () => {
          for (let at = 0; at < bytes.length; at += size) decoder.push(bytes.subarray(at, at + size))
        }
        expect(read).toThrow('at line 4')
      },
    ),
  )
})

it('a secret file of random bytes is refused with the command that makes a secret', () => {
  expect(() => secretsOf(Buffer.alloc(32, 0xc8))).toThrow('openssl rand -hex 32')
})

it.each(Object.entries(REFUSED_FORMS))('%s is refused with its file and the remedy', async (_, form) => {
  const path = saved(form('a:1 # the café of a:1\n'))
  const secret = async (file: string) => agentFlags('--secret-file', file)
  for (const read of [pointsOf, simulatePlan, readTraceFile, secret]) {
    await expect(read(path)).rejects.toThrow(path)
    await expect(read(path)).rejects.toThrow(/not UTF-8 text; save it as plain text in UTF-8/)
  }
})

it('a secret file in rich text is refused, because its first line is no secret', () => {
  expect(() => secretsOf(`{\\rtf1\\ansi\\ansicpg1252\n${SECRETS[0]}}`)).toThrow('line 1 has rich text')
})

it('a JSON error names its line, and file size is limited', async () => {
  await expect(simulatePlan(saved('{\r\n"seed": 1,\r\n}'))).rejects.toThrow(/not JSON.* in line 3/)
  expect(readTextFile(saved('12345'), 5)).toBe('12345')
  expect(() => readTextFile(saved('123456'), 5)).toThrow('longer than 5 bytes')
})

describe('a secret file', () => {
  const [secret] = SECRETS as [string]

  it('is refused if it is binary, because a line of it could be a weak secret', () => {
    const content = Buffer.from('f1e2d3c4b5a6978801f9eadb0dccbdae9f80f1e2d3c4b5a6', 'hex')
    expect(() => secretsOf(content)).toThrow(/brought-\d+.*(binary|UTF-8)/)
  })

  it('never makes a secret of a line of blanks', () => {
    expect(secretsOf(`${secret}\n${' '.repeat(16)}\n`)).toEqual([secret])
    expect(() => secretsOf(`${' '.repeat(16)}\n`)).toThrow('there is nothing in it')
  })

  it('gives the remedy for too many secrets or an invalid line', () => {
    const five = [1, 2, 3, 4, 5].map((n) => `${secret}${n}\n`).join('')
    expect(() => secretsOf(five)).toThrow(/brought-\d+.*5 lines: expected 1 to 4/)
    expect(() => secretsOf(`${secret}\nshort\n`)).toThrow(/brought-\d+.*secret 2 has 5 bytes/)
  })
})

describe('situations', () => {
  const decided = (file: object) => [...decideFile(JSON.stringify(file))]

  it('take the rows of skein members --json', async () => {
    await using test = await testCluster(3)
    const [a, , c] = test.nodes
    test.cut(c)
    await test.advanceUntil(() => a.state.unreachable.length === 1)
    const vectors = [{ id: 'now', strategy: 'keepMajority', ...membersView(a.state) }]
    expect(decided({ vectors })).toMatchObject([{ decision: 'DownUnreachable', down: [c.self.nodeId] }])
  })

  it('take statuses and events as a node spells them', () => {
    const members = [...SITUATION.members, { id: 'D', status: 'weaklyUp' }, { id: 'E', status: 'leaving' }]
    const events = [
      { t: 0, type: 'memberUp', ids: ['A', 'B', 'C'] },
      { t: 0, type: 'leaderChanged', leader: 'A' },
      { t: 0, type: 'unreachable', ids: ['C'] },
      { t: 1001, type: 'tick' },
    ]
    const timelines = [{ ...SITUATION, stableAfterMs: 1000, events }]
    expect(decided({ vectors: [{ ...SITUATION, members }], timelines })).toMatchObject([
      { down: ['C'] },
      { down: ['C'] },
    ])
  })

  it.each([
    [{ unreachableRecord: [] }, 'vectors[0].unreachableRecords'],
    [{ settings: { Role: 'db' } }, 'vectors[0].settings.role'],
    [{ members: [{ id: 'A', status: 'up', upnumber: 1 }] }, 'vectors[0].members[0].upNumber'],
  ])('are rejected for a misspelt field: %j', (slip, meant) => {
    expect(decided({ vectors: [{ ...SITUATION, ...slip }] })).toMatchObject([
      { error: expect.stringContaining(`expected ${meant}`) },
    ])
  })
})
