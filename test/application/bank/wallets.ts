/** Wallets that pay each other. Each handler follows the script in its message. */
import type * as Skein from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'

/** Typed entities, entities with a hand-written snapshot, a typed singleton, and a job with a snapshot. */
export const OWNERS = ['w0', 'w1', 'w2', 'w3', 'w4', 'w5', 'w6', 't0', 't1', 'vault', 'branch'] as const
export type Owner = (typeof OWNERS)[number]
export type Wallets = (owner: Owner) => Skein.Unit

/** A credit to a wallet, which then runs the steps. The transfer of an outside caller has no cents. */
export interface Transfer {
  readonly id: number
  readonly to: Owner
  readonly cents: number
  readonly steps: readonly Step[]
  readonly hasKey?: boolean
  /** It applies until the request has failed once. */
  readonly timeoutMs?: number
  /** Its sender takes the money back if the request has certainly had no effect. */
  readonly isRefunded?: boolean
}

export type Step =
  | { readonly does: 'send'; readonly transfer: Transfer }
  /** They run in one `Promise.all`. */
  | { readonly does: 'request'; readonly transfers: readonly Transfer[] }
  | { readonly does: 'read'; readonly of: Owner }
  | { readonly does: 'wait' | 'save' | 'throwOnce' | 'throwUntilRepaired' | 'refuse' }

/** The lists have the ids of transfers, in the order of their effects. */
export interface Wallet {
  cents: number
  debits: number[]
  credits: number[]
  refunds: number[]
}

/** What the test knows besides the saved states. */
export class Notes {
  hasParked = false
  isRepaired = false
  /** The transfers whose handler or request has failed. Later ones may overtake them. */
  readonly failed = new Set<number>()
  /** Each run of a handler has another response. */
  runs = 0
  nowMs = () => 0

  trace(text: string): void {
    if (process.env['SKEIN_BANK_TRACE']) process.stdout.write(`${this.nowMs()} ${text}\n`)
  }
}

export function messagesOf({ message }: typeof Skein) {
  return {
    pay: message<Transfer, number, { REFUSED: undefined }>('wallet.pay', { errors: { REFUSED: true } }),
    statement: message<void, Wallet>('wallet.statement'),
  }
}

export const keyOf = ({ id, hasKey }: Transfer) => (hasKey ? { idempotencyKey: `transfer-${id}` } : {})
const empty = (): Wallet => ({ cents: 0, debits: [], credits: [], refunds: [] })
const encode = (wallet: Wallet) => Buffer.from(JSON.stringify(wallet))
const decode = (bytes: Uint8Array): Wallet => JSON.parse(Buffer.from(bytes).toString())

export async function walletsOf(caller: Pick<Skein.Cluster, 'shardedProxy' | 'unit'>): Promise<Wallets> {
  return among(await caller.shardedProxy('wallets'), await caller.shardedProxy('tills'), caller)
}

type Group = { entity(id: string): Skein.Unit }

function among(wallets: Group, tills: Group, caller: Pick<Skein.Cluster, 'unit'>): Wallets {
  return (owner) =>
    owner.length > 2 ? caller.unit(owner) : (owner[0] === 'w' ? wallets : tills).entity(owner)
}

type Context = Pick<Skein.UnitContext, 'save'>

function payHandler(skein: typeof Skein, test: TestCluster, notes: Notes, walletOf: Wallets) {
  const { pay, statement } = messagesOf(skein)
  function debit({ id, cents, to }: Transfer, wallet: Wallet): Skein.Unit {
    wallet.cents -= cents
    wallet.debits.push(id)
    return walletOf(to)
  }
  async function request(transfer: Transfer, wallet: Wallet): Promise<void> {
    const { id, cents, isRefunded } = transfer
    const timeoutMs = notes.failed.has(id) ? undefined : transfer.timeoutMs
    try {
      await debit(transfer, wallet).request(pay, transfer, { ...keyOf(transfer), timeoutMs })
    } catch (error) {
      notes.trace(
        `the request of ${id} fails, maybeHandled ${(error as Skein.SkeinError).maybeHandled}: ${error}`,
      )
      notes.failed.add(id)
      const hadNoEffect = pay.isError(error) || (error as Skein.SkeinError).maybeHandled === false
      if (!isRefunded || !hadNoEffect) throw error
      wallet.cents += cents
      wallet.refunds.push(id)
    }
  }
  function perform(id: number, step: Step, wallet: Wallet, context: Context): Promise<unknown> | undefined {
    if (step.does === 'send') return void debit(step.transfer, wallet).send(pay, step.transfer)
    if (step.does === 'request') return Promise.all(step.transfers.map((one) => request(one, wallet)))
    if (step.does === 'read') return walletOf(step.of).request(statement)
    if (step.does === 'wait') return test.sleep(1 + (id % 20))
    if (step.does === 'save') return context.save()
    if (step.does === 'refuse') throw pay.error('REFUSED')
    if (step.does === 'throwOnce' ? notes.failed.has(id) : notes.isRepaired) return undefined
    notes.hasParked ||= step.does === 'throwUntilRepaired'
    throw new Error(`transfer ${id} has a bug`)
  }
  /** It is synchronous unless a step waits. The credit comes first, because a handler that has saved never reruns. */
  return ({ id, cents, steps }: Transfer, wallet: Wallet, context: Context) => {
    const fail = (error: unknown): never => {
      notes.trace(`the handler of ${id} throws ${error}`)
      notes.failed.add(id)
      throw error
    }
    const runFrom = (at: number): number | Promise<number> => {
      if (at === steps.length) return ++notes.runs
      try {
        return perform(id, steps[at]!, wallet, context)?.then(() => runFrom(at + 1), fail) ?? runFrom(at + 1)
      } catch (error) {
        return fail(error)
      }
    }
    notes.trace(`the handler of ${id} runs`)
    wallet.cents += cents
    wallet.credits.push(id)
    return runFrom(0)
  }
}

export function hostWallets(
  skein: typeof Skein,
  node: Skein.Cluster,
  test: TestCluster,
  notes: Notes,
  shards: number,
): Wallets {
  const { dispatch, on } = skein
  const { pay, statement } = messagesOf(skein)
  const onPay = payHandler(skein, test, notes, (owner) => walletOf(owner))
  const handle = dispatch<[Wallet, Uint8Array, Skein.UnitContext]>(
    on(pay, onPay),
    on(statement, (_, wallet) => wallet, { readOnly: true }),
  )
  const wallets = node.sharded('wallets', { shards, state: empty(), passivateAfterMs: 300, handle })
  const tills = node.sharded('tills', {
    shards: Math.ceil(shards / 3),
    factory(_id, context, kept) {
      const wallet = kept === undefined ? empty() : decode(kept)
      return {
        handle: dispatch(
          on(pay, (transfer) => onPay(transfer, wallet, context)),
          on(statement, () => wallet),
        ),
        snapshot: () => encode(wallet),
      }
    },
  })
  node.singleton('vault', { state: empty(), handle })
  if (node.self.nodeId === 'node-0')
    node.host('branch', { create: empty, restore: decode, snapshot: encode, handle })
  const walletOf = among(wallets, tills, node)
  return walletOf
}
