/** The JSON codec of allocation messages. Decoding never throws: malformed input yields undefined. */

import { isUid } from '../../../core/model/address.js'
import { jsonKeys } from '../../../wire/json-keys.js'
import type { AllocationMessage, DownedEntry, Refusal, Term } from '../allocation/machine-io.js'
import type { Offer, StandBy } from '../allocation/offer.js'
import { UNIT_LIMITS } from '../limits.js'

const PLACEMENTS: readonly Offer['placement'][] = ['oldest', 'spread', 'home']

type Plain = Readonly<Record<string, unknown>>

export const TERM_KEYS = jsonKeys<Term>({ number: 'number', coordinator: 'keeper' })
const STAND_BY_KEYS = jsonKeys<StandBy>({ afterMs: 'afterMs', handsBack: 'handsBack' })
const OFFER_KEYS = jsonKeys<Offer>({
  group: 'group',
  placement: 'placement',
  shards: 'shards',
  standBy: ['standBy', STAND_BY_KEYS],
})
const DOWNED_KEYS = jsonKeys<DownedEntry>({ uid: 'uid', nodeId: 'nodeId', host: 'host', forMs: 'forMs' })
const REFUSAL_KEYS = jsonKeys<Refusal>({ uid: 'uid', forMs: 'forMs' })
/** For writing. The readers below name the same keys as they validate them. */
const MESSAGE_KEYS = jsonKeys<AllocationMessage>({
  type: 'type',
  term: ['term', TERM_KEYS],
  number: 'number',
  order: 'order',
  offers: ['offers', OFFER_KEYS],
  holds: 'holds',
  downed: ['mourned', DOWNED_KEYS],
  refusals: ['refusals', REFUSAL_KEYS],
  report: 'report',
  units: 'units',
  assignmentNumbers: 'gifts',
  fences: 'fences',
  mismatched: 'unlike',
})

export function encodeAllocation(message: AllocationMessage): Uint8Array {
  return Buffer.from(JSON.stringify(MESSAGE_KEYS.write(message)))
}

export function decodeAllocation(bytes: Uint8Array): AllocationMessage | undefined {
  let value: unknown
  try {
    value = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
  } catch {
    return undefined
  }
  if (!isPlain(value)) return undefined
  const { type } = value
  const term = readTerm(value['term'])
  if (term === undefined) return undefined
  if (type === 'ask' || type === 'stale') return { type, term }
  const { number } = value
  if (!isCount(number)) return undefined
  if (type === 'orders') {
    const { report } = value
    const units = readAll(value['units'], UNIT_LIMITS.unitsMax, readName)
    const mismatched = readAll(value['unlike'], UNIT_LIMITS.offersMax, readName)
    const assignmentNumbers = readAll(value['gifts'] ?? [], UNIT_LIMITS.unitsMax, readCount)
    const fences = readAll(value['fences'] ?? [], UNIT_LIMITS.unitsMax, readCount)
    return isCount(report) && units && assignmentNumbers && fences && mismatched
      ? {
          type,
          term,
          number,
          report,
          units,
          assignmentNumbers,
          ...(fences.length > 0 && { fences }),
          mismatched,
        }
      : undefined
  }
  const { order } = value
  const offers = readAll(value['offers'], UNIT_LIMITS.offersMax, readOffer)
  const holds = readAll(value['holds'], UNIT_LIMITS.unitsMax, readName)
  const downed = readAll(value['mourned'], UNIT_LIMITS.downedMax, readDowned)
  const refusals = readAll(value['refusals'] ?? [], UNIT_LIMITS.downedMax, readRefusal)
  if (type !== 'report' || number === 0 || !isCount(order)) return undefined
  if (!offers || !holds || !downed || !refusals) return undefined
  return { type, term, number, order, offers, holds, downed, refusals }
}

function isPlain(value: unknown): value is Plain {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function readCount(value: unknown): number | undefined {
  return isCount(value) ? value : undefined
}

function readAll<T>(
  list: unknown,
  max: number,
  read: (value: unknown) => T | undefined,
): readonly T[] | undefined {
  if (!Array.isArray(list) || list.length > max) return undefined
  const all = list.map(read)
  return all.includes(undefined) ? undefined : (all as T[])
}

function readName(value: unknown): string | undefined {
  const isName = typeof value === 'string' && value !== '' && value.length <= UNIT_LIMITS.unitBytesMax
  return isName ? value : undefined
}

export function readTerm(value: unknown): Term | undefined {
  if (!isPlain(value)) return undefined
  const { number, keeper: coordinator } = value
  // Term 0 has no coordinator.
  const isSound =
    isCount(number) &&
    number <= UNIT_LIMITS.termMax &&
    (isUid(coordinator) || (number === 0 && coordinator === ''))
  return isSound ? { number, coordinator: coordinator as string } : undefined
}

function readOffer(value: unknown): Offer | undefined {
  if (!isPlain(value)) return undefined
  const group = readName(value['group'])
  const { placement, shards } = value
  const isPlacement = PLACEMENTS.includes(placement as Offer['placement'])
  if (group === undefined || !isPlacement || !isCount(shards) || shards > UNIT_LIMITS.shardsMax)
    return undefined
  const standBy = value['standBy'] === undefined ? undefined : readStandBy(value['standBy'])
  if (standBy === undefined && value['standBy'] !== undefined) return undefined
  return { group, placement: placement as Offer['placement'], shards, standBy }
}

function readStandBy(value: unknown): StandBy | undefined {
  if (!isPlain(value)) return undefined
  const { afterMs, handsBack } = value
  return isCount(afterMs) && typeof handsBack === 'boolean' ? { afterMs, handsBack } : undefined
}

function readRefusal(value: unknown): Refusal | undefined {
  if (!isPlain(value)) return undefined
  const { uid, forMs } = value
  return isUid(uid) && isCount(forMs) && forMs <= UNIT_LIMITS.downedMsMax ? { uid, forMs } : undefined
}

function readDowned(value: unknown): DownedEntry | undefined {
  if (!isPlain(value)) return undefined
  const { uid, nodeId, host, forMs } = value
  const isSound =
    isUid(uid) && typeof nodeId === 'string' && isCount(forMs) && forMs <= UNIT_LIMITS.downedMsMax
  if (!isSound) return undefined
  return typeof host === 'string' ? { uid, nodeId, host, forMs } : { uid, nodeId, forMs }
}
