/** The runtime's support for downing strategies, on real nodes. */
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import type { ShellEvent } from '../../src/cluster/events/events.js'
import { fileLease } from '../../src/cluster/lease/file-lease.js'
import type { Membership } from '../../src/cluster/membership.js'
import { leaseMajority } from '../../src/cluster/options/lease-majority.js'
import { unsafeAutoDown } from '../../src/membership/downing/strategies/unsafe-auto-down.js'
import { folderForFile } from '../support/folders.js'
import { waitFor } from '../support/wait.js'
import { Nodes, nodeIds } from './support.js'

let nodes: Nodes

afterEach(async () => {
  await nodes?.end()
})

it('leaseMajority acquires, uses and releases its lease', async () => {
  nodes = new Nodes('net')
  const path = join(folderForFile(), 'lease')
  const lease = fileLease(path, { ttlMs: 900 })
  const downing = leaseMajority({ lease, stableAfterMs: 1000, releaseAfterMs: 1000 })
  const [a, b, c] = (await nodes.form(3, { downing })) as [Membership, Membership, Membership]
  const decisions: ShellEvent[] = []
  for (const node of [a, b]) node.on('downingDecision', (event) => decisions.push(event))
  await c.close()
  await waitFor(() => [a, b].every((node) => nodeIds(node.state) === 'n1,n2'))
  expect(decisions).toMatchObject([{ decision: 'downUnreachable', evidence: { leaseToken: 1 } }])
  const waiting = { granted: false, token: 0 }
  while (!waiting.granted) Object.assign(waiting, await lease.acquire('stranger', () => {}))
  expect(waiting.token).toBe(2)
})

it('an unreachable lease is reported on joining', async () => {
  nodes = new Nodes('net')
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, error() {}, warn: (_: object, text: string) => warnings.push(text) }
  const downing = leaseMajority({ lease: fileLease('/nowhere/lease', { ttlMs: 900 }), stableAfterMs: 1000 })
  await nodes.join({ downing, logger })
  await waitFor(() => warnings.length > 0)
  expect(warnings).toEqual([expect.stringMatching(/^leaseMajority: the lease cannot be reached.*ENOENT/)])
})

it('unsafeAutoDown causes a warning on joining', async () => {
  nodes = new Nodes('net')
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, error() {}, warn: (_: object, text: string) => warnings.push(text) }
  await nodes.join({ downing: unsafeAutoDown({ afterMs: 5000 }), logger })
  expect(warnings).toEqual([expect.stringMatching(/more than 5000 ms causes permanent split brain/)])
})
