/** Wallets of each kind of unit on one member with a disk, whose handlers each test supplies call by call. */
import { onTestFinished } from 'vitest'
import {
  type Cluster,
  dispatch,
  type Interceptor,
  message,
  on,
  type Unit,
  type UnitContext,
  type UnitRequestOptions,
} from '../../../../src/node/index.js'
import { atOnce } from '../../../../src/services/snapshots/changes/slices.js'
import { isOwn, readTable } from '../../../../src/services/snapshots/format/entity-table.js'
import { testCluster } from '../../../support/test-cluster.js'

export interface Wallet {
  cents: number
  log: unknown[]
}
export type Handler = (wallet: Wallet, context: UnitContext) => unknown

const write = message<number, unknown, { CLOSED: undefined }>('write', { errors: { CLOSED: true } })
const peek = message<number, unknown>('peek')
const read = message<void, Wallet>('read')

/** `bank` is a singleton, `vault` a job with a hand-written snapshot, and `clerk` has no state. Other ids are entities. */
export async function wallets(
  options: { readonly idempotencyWindowMs?: number } = {},
  interceptors: Interceptor[] = [],
) {
  const handlers: Handler[] = []
  const groups = new Map<Cluster, (id: string) => Unit>()
  const deadLetters: string[] = []
  const handle = dispatch<[Wallet, Uint8Array, UnitContext]>(
    on(write, (index, wallet, context) => handlers[index]!(wallet, context)),
    on(peek, (index, wallet, context) => handlers[index]!(wallet as Wallet, context), { readOnly: true }),
    on(read, (_, wallet) => wallet as Wallet, { readOnly: true }),
  )
  const state = { cents: 100, log: [] } as Wallet
  function setup(node: Cluster) {
    for (const one of interceptors) node.use(one)
    node.on('deadLetter', ({ reason }) => deadLetters.push(reason))
    const entities = node.sharded('wallets', { shards: 2, state, handle, ...options })
    node.singleton('bank', { state, handle, ...options })
    node.singleton('clerk', { handle: (bytes, context) => handle(structuredClone(state), bytes, context) })
    node.host<Wallet>('vault', {
      create: () => structuredClone(state),
      snapshot: async (wallet) => Buffer.from(JSON.stringify(wallet)),
      restore: (bytes) => JSON.parse(Buffer.from(bytes).toString()),
      handle,
    })
    groups.set(node, (id) => (['bank', 'vault', 'clerk'].includes(id) ? node.unit(id) : entities.entity(id)))
  }
  const warnings: string[] = []
  const warn = ({ err }: { err?: unknown }, text: string) => void warnings.push(`${text} (${err})`)
  const logger = { debug() {}, info() {}, warn, error() {} }
  const test = await testCluster({ nodes: 1, logger, setup })
  onTestFinished(() => test.close())
  const unit = (id: string) => groups.get(test.running[0]!)!(id)
  const indexOf = (handler: Handler) =>
    handlers.includes(handler) ? handlers.indexOf(handler) : handlers.push(handler) - 1
  const request = (id: string, handler: Handler, given?: UnitRequestOptions) =>
    unit(id).request(write, indexOf(handler), given)
  const snapshotOf = async (name: string) =>
    (await test.advanceUntil(test.running[0]!.snapshots!.history(name)))[0]?.bytes ?? new Uint8Array()
  return {
    test,
    deadLetters,
    warnings,
    request,
    snapshotOf,
    peek: (id: string, handler: Handler) => unit(id).request(peek, indexOf(handler)),
    send: (id: string, handler: Handler, given?: UnitRequestOptions) =>
      unit(id).send(write, indexOf(handler), given),
    call: (id: string, handler: Handler, given?: UnitRequestOptions) =>
      test.advanceUntil(request(id, handler, given)),
    read: (id: string) => test.advanceUntil(unit(id).request(read)),
    cents: (...ids: string[]) =>
      test.advanceUntil(Promise.all(ids.map(async (id) => (await unit(id).request(read)).cents))),
    /** Crashes the node, and starts it again. */
    restart: () => test.advanceUntil(test.restart(test.running[0]!)),
    /** The letters of the kinds of skein's own entries that the shards have stored. */
    async storedKinds() {
      const tables = [await snapshotOf('wallets#0'), await snapshotOf('wallets#1')]
      const ids = tables.flatMap((bytes) => [...atOnce(readTable(bytes)).keys()])
      return [...new Set(ids.filter(isOwn).map((id) => id[1]))].sort().join('')
    },
  }
}

export const add = (cents: number) => (wallet: Wallet) => {
  wallet.cents += cents
  return wallet.cents
}

export const note =
  (entry: unknown): Handler =>
  (wallet) =>
    void wallet.log.push(entry)

export function fail(): never {
  throw new Error('the bug')
}

export function refuse(): never {
  throw write.error('CLOSED', undefined)
}

export const never = () => new Promise<never>(() => {})
