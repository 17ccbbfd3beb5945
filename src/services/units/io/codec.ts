/** The JSON codec of allocation messages. Decoding never throws: malformed input yields undefined. */

import { isUid } from '../../../core/model/address.js'
import { jsonKeys } from '../../../wire/json-keys.js'
import type { Mourned, Refusal, Term, WorkMessage } from '../allocation/machine-io.js'
import type { Offer, StandBy } from '../allocation/offer.js'
import { WORK_LIMITS } from '../limits.js'

const PLACEMENTS: readonly Offer['placement'][] = ['oldest', 'spread', 'home']

type Plain = Readonly<Record<string, unknown>>

export const TERM_KEYS = jsonKeys<Term>({ number: 'number', keeper: 'keeper' })
const STAND_BY_KEYS = jsonKeys<StandBy>({ afterMs: 'afterMs', handsBack: 'handsBack' })
const OFFER_KEYS = jsonKeys<Offer>({
  group: 'group',
  placement: 'placement',
  shards: 'shards',
  standBy: ['standBy', STAND_BY_KEYS],
})
const DOWNED_KEYS = jsonKeys<Mourned>({ uid: 'uid', nodeId: 'nodeId', host: 'host', forMs: 'forMs' })
const REFUSAL_KEYS = jsonKeys<Refusal>({ uid: 'uid', forMs: 'forMs' })
/** For writing. The readers below name the same keys as they validate them. */
const MESSAGE_KEYS = jsonKeys<WorkMessage>({
  type: 'type',
  term: ['term', TERM_KEYS],
  number: 'number',
  order: 'order',
  offers: ['offers', OFFER_KEYS],
  holds: 'holds',
  mourned: ['mourned', DOWNED_KEYS],
  refusals: ['refusals', REFUSAL_KEYS],
  report: 'report',
  units: 'units',
  gifts: 'gifts',
  unlike: 'unlike',
})

export function encodeWork(message: WorkMessage): Uint8Array {
  return Buffer.from(JSON.stringify(MESSAGE_KEYS.write(message)))
}

export function decodeWork(bytes: Uint8Array): WorkMessage | undefined {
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
    const units = readAll(value['units'], WORK_LIMITS.unitsMax, readName)
    const unlike = readAll(value['unlike'], WORK_LIMITS.offersMax, readName)
    const gifts = readAll(value['gifts'] ?? [], WORK_LIMITS.unitsMax, (gift) =>
      isCount(gift) ? gift : undefined,
    )
    return isCount(report) && units && gifts && unlike
      ? { type, term, number, report, units, gifts, unlike }
      : undefined
  }
  const { order } = value
  const offers = readAll(value['offers'], WORK_LIMITS.offersMax, readOffer)
  const holds = readAll(value['holds'], WORK_LIMITS.unitsMax, readName)
  const mourned = readAll(value['mourned'], WORK_LIMITS.mournedMax, readMourned)
  const refusals = readAll(value['refusals'] ?? [], WORK_LIMITS.mournedMax, readRefusal)
  if (type !== 'report' || number === 0 || !isCount(order)) return undefined
  if (!offers || !holds || !mourned || !refusals) return undefined
  return { type, term, number, order, offers, holds, mourned, refusals }
}

function isPlain(value: unknown): value is Plain {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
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
  const isName = typeof value === 'string' && value !== '' && value.length <= WORK_LIMITS.unitBytesMax
  return isName ? value : undefined
}

export function readTerm(value: unknown): Term | undefined {
  if (!isPlain(value)) return undefined
  const { number, keeper } = value
  // Term 0 has no coordinator.
  const isSound =
    isCount(number) && number <= WORK_LIMITS.termMax && (isUid(keeper) || (number === 0 && keeper === ''))
  return isSound ? { number, keeper: keeper as string } : undefined
}

function readOffer(value: unknown): Offer | undefined {
  if (!isPlain(value)) return undefined
  const group = readName(value['group'])
  const { placement, shards } = value
  const isPlacement = PLACEMENTS.includes(placement as Offer['placement'])
  if (group === undefined || !isPlacement || !isCount(shards) || shards > WORK_LIMITS.shardsMax)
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
  return isUid(uid) && isCount(forMs) && forMs <= WORK_LIMITS.mournedMsMax ? { uid, forMs } : undefined
}

function readMourned(value: unknown): Mourned | undefined {
  if (!isPlain(value)) return undefined
  const { uid, nodeId, host, forMs } = value
  const isSound =
    isUid(uid) && typeof nodeId === 'string' && isCount(forMs) && forMs <= WORK_LIMITS.mournedMsMax
  if (!isSound) return undefined
  return typeof host === 'string' ? { uid, nodeId, host, forMs } : { uid, nodeId, forMs }
}
