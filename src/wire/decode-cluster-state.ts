/**
 * Decodes cluster-wide state: committed members, view digests, lineage and merge decisions.
 *
 * In the schema, committed members are `settled`, and a merge decision is `yieldsTo` and `yieldsBy`. `Halves`
 * is a 64-bit uid or digest as two u32s, and a presence is one member's per-node state.
 */
import type { Address } from '../base/address.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import type { Delta, Digest, Lineage } from '../membership/model/model.js'
import { type DecodeTables, malformed, SeenOnce, sequence } from './decode-tables.js'
import { Halves } from './generated/halves.js'
import type { Message } from './generated/message.js'
import { uidText } from './uid-text.js'

type ClusterState = Pick<Delta, 'settled' | 'settledTo' | 'lineage' | 'yieldsTo' | 'yieldsBy'>

export function readClusterState(root: Message, tables: DecodeTables): ClusterState {
  const settled = readSettled(root, tables)
  const digest = readDigest(root.settledDigest())
  const lineage = readLineage(root)
  const yieldsTo = readAddresses(root, tables)
  const yieldsBy = root.leader() === 0 ? undefined : tables.uid(root.leader(), 'yieldsBy')
  const settledTo = digest && { upNumber: sequence(root.settledTo(), 'settledTo'), digest }
  return { settled, settledTo, lineage, yieldsTo: yieldsTo.length === 0 ? undefined : yieldsTo, yieldsBy }
}

export function readLineage(root: Message): Lineage | undefined {
  const founder = readUid(root.founder(), 'founder')
  if (founder === undefined) return undefined
  return { generation: root.generation(), founder, peak: root.peak() }
}

/** Reads an optional uid. Zero is malformed. */
export function readUid(halves: Halves | null, path: string): string | undefined {
  if (halves === null) return undefined
  if (halves.high() === 0 && halves.low() === 0) malformed(`${path}: 0`)
  return uidText(halves.high(), halves.low())
}

export function readUidOrNone(halves: Halves | null): string | undefined {
  return halves === null ? undefined : uidText(halves.high(), halves.low())
}

export function readDigest(halves: Halves | null): Digest | undefined {
  return halves === null ? undefined : { high: halves.high(), low: halves.low() }
}

export function readAddresses(root: Message, tables: DecodeTables): Address[] {
  const addresses: Address[] = []
  const count = root.hostsLength()
  if (root.portsLength() !== count) malformed(`ports: ${root.portsLength()} of ${count} hosts`)
  for (let i = 0; i < count; i++) {
    const port = root.ports(i) as number
    if (port === 0) malformed('ports: 0')
    addresses.push({ host: tables.string(root.hosts(i) as number, CORE_LIMITS.hostBytesMax, 'hosts'), port })
  }
  return addresses
}

/** Reads the view digest of each presence entry. Equal digests share one object, to save memory. */
export class Views {
  private readonly views: readonly Digest[]
  private readonly commonView: Digest | undefined

  constructor(private readonly root: Message) {
    const halves = new Halves()
    this.views = Array.from({ length: root.viewsLength() }, (_, i) => {
      root.views(i, halves)
      const [high, low] = [halves.high(), halves.low()]
      return high === 0 && low === 0 ? malformed(`views[${i}]: 0`) : { high, low }
    })
    this.commonView = readDigest(root.digest())
    const count = root.viewRefsLength()
    if (this.views.length > 0 && count !== root.presencesLength())
      malformed(`viewRefs: ${count} of ${root.presencesLength()}`)
  }

  of(index: number): Digest | undefined {
    if (this.views.length === 0) return this.commonView
    const reference = this.root.viewRefs(index) as number
    if (reference > this.views.length) malformed(`viewRefs[${index}]: ${reference} of ${this.views.length}`)
    return reference === 0 ? undefined : this.views[reference - 1]
  }
}

/** Reads the uids of the presences with `hasRecord`. Returns undefined in the common case that there are none. */
export function readRecordHolders(root: Message, tables: DecodeTables): ReadonlySet<string> | undefined {
  const length = root.recordHoldersLength()
  if (length === 0) return undefined
  return new Set(
    Array.from({ length }, (_, i) => tables.uid(root.recordHolders(i) as number, 'recordHolders')),
  )
}

function readSettled(root: Message, tables: DecodeTables): string[] {
  const settled: string[] = []
  const seen = new SeenOnce()
  for (let i = 0; i < root.settledLength(); i++) {
    const reference = root.settled(i) as number
    seen.add(reference, 'settled')
    settled.push(tables.uid(reference, 'settled'))
  }
  return settled
}
