/** Draws transfers, makes their calls, and audits the wallets against them. */
import type { SkeinError } from '../../../src/node/index.js'
import type { Choices } from '../world.js'
import type { Site } from './site.js'
import { keyOf, type Notes, OWNERS, type Owner, type Step, type Transfer, type Wallet } from './wallets.js'

export const HABITS = ['keys', 'requests', 'chains', 'throws', 'saves', 'timeouts', 'refusals'] as const
export type Habit = (typeof HABITS)[number]
export type Books = ReadonlyMap<Owner, Wallet>

export class Transfers {
  /** By id. */
  readonly all: Transfer[] = []
  /** The outcomes of the calls of each outside transfer. */
  readonly calls = new Map<Transfer, (number | 'unhandled' | 'unknown')[]>()
  readonly #pending: Promise<void>[] = []
  #lastId = -1

  constructor(
    private readonly choices: Choices,
    private readonly habits: readonly Habit[],
  ) {}

  /** Starts a burst of calls, and resolves within it. */
  burst(site: Site): Promise<void> {
    for (let left = 8; left > 0; left--)
      this.#pending.push(site.test.sleep(this.choices.between(1, 60)).then(() => this.#callAny(site)))
    return site.test.sleep(this.choices.between(10, 80))
  }

  answered(): Promise<unknown> {
    return Promise.all(this.#pending)
  }

  /** Makes a new transfer, or repeats an earlier one that has a key. */
  async #callAny(site: Site): Promise<void> {
    const { choices } = this
    const keyed = [...this.calls.keys()].filter(({ hasKey }) => hasKey).slice(-choices.oneOf([1, 100]))
    if (keyed.length > 0 && choices.chance(0.25)) return this.#call(site, choices.oneOf(keyed))
    const transfer = this.#draw(choices.oneOf(OWNERS), 0, [], 0)
    this.calls.set(transfer, [])
    return this.#call(site, transfer)
  }

  /** Repeats each call that has a key, or only those whose effect is in the books. */
  repeat(site: Site, books?: Books): Promise<unknown> {
    const credits = books && idsIn(books, 'credits')
    const keyed = [...this.calls.keys()].filter(({ id, hasKey }) => hasKey && (credits?.includes(id) ?? true))
    return Promise.all(keyed.map((transfer) => this.#call(site, transfer)))
  }

  async #call(site: Site, transfer: Transfer): Promise<void> {
    const outcomes = this.calls.get(transfer)!
    const at = outcomes.push('unknown') - 1
    outcomes[at] = await site
      .pay(transfer, keyOf(transfer))
      .catch((error: SkeinError) => (error.maybeHandled === false ? 'unhandled' : 'unknown'))
  }

  #has(habit: Habit, probability: number): boolean {
    return this.habits.includes(habit) && this.choices.chance(probability)
  }

  /** `waiting` are the wallets that await this transfer. A request to one of them could never succeed. */
  #draw(to: Owner, depth: number, waiting: readonly Owner[], cents = this.choices.between(1, 99)): Transfer {
    const { choices } = this
    const [id, steps, isAwaited] = [++this.#lastId, [] as Step[], waiting.length > 0]
    const insert = (step: Step) => steps.splice(choices.between(0, steps.length), 0, step)
    const other = () => choices.oneOf(OWNERS.filter((one) => one !== to && !waiting.includes(one)))
    const request = () => this.#draw(other(), depth + 1, [...waiting, to])
    const pays = depth === 0 || (depth < 3 && this.#has('chains', 0.25))
    for (let left = pays ? choices.oneOf([1, 1, 2, 3]) : 0; left > 0; left--)
      if (!this.#has('requests', 0.35))
        insert({ does: 'send', transfer: this.#draw(choices.oneOf(OWNERS), depth + 1, []) })
      else insert({ does: 'request', transfers: choices.chance(0.3) ? [request(), request()] : [request()] })
    if (pays && this.#has('requests', 0.1)) insert({ does: 'read', of: other() })
    if (choices.chance(0.2)) insert({ does: 'wait' })
    if (this.#has('saves', 0.15)) insert({ does: 'save' })
    if (this.#has('throws', 0.15)) insert({ does: 'throwOnce' })
    if (!pays && !isAwaited && this.#has('throws', 0.03)) steps.unshift({ does: 'throwUntilRepaired' })
    // A declared error for which nobody waits is only reported, so that transfer has no cents to lose.
    const isRefused = !pays && this.#has('refusals', 0.1)
    this.all[id] = {
      id,
      to,
      cents: isRefused ? 0 : cents,
      steps: isRefused ? [{ does: 'refuse' }] : steps,
      hasKey: this.#has('keys', depth === 0 ? 0.6 : 0.2),
      ...(isAwaited && this.#has('timeouts', 0.15) && { timeoutMs: choices.oneOf([3, 15, 300]) }),
      isRefunded: isAwaited && (choices.chance(0.5) || isRefused),
    }
    return this.all[id]
  }

  /** The ids of the transfers that have had an effect twice. */
  repeatedIn(books: Books): number[] {
    const lists = (['debits', 'credits', 'refunds'] as const).map((list) => idsIn(books, list))
    return lists.flatMap((ids) => ids.filter((id, at) => ids.indexOf(id) !== at))
  }

  /** The transfers whose money has left one wallet without reaching the other, or the reverse. */
  unbalancedIn(books: Books): Transfer[] {
    const [debits, credits, refunds] = setsOf(books)
    return this.all.filter(
      ({ id, cents }) => cents > 0 && +debits.has(id) !== +credits.has(id) + +refunds.has(id),
    )
  }

  /** The rules that hold once no message is pending, also in a restored backup. */
  audit(books: Books): string[] {
    const total = [...books.values()].reduce((sum, { cents }) => sum + cents, 0)
    return [
      ...(total === 0 ? [] : [`money is conserved: the wallets have ${total} cents`]),
      ...this.repeatedIn(books).map((id) => `a transfer takes effect once: ${id}`),
      ...this.unbalancedIn(books).map(({ id }) => `each debit has its credit: ${id}`),
    ]
  }

  /** Compares the books with what the callers have heard. */
  auditCalls(books: Books): string[] {
    const [debits, credits] = setsOf(books)
    return [...this.calls].flatMap(([{ id, steps }, outcomes]) => {
      const responses = new Set(outcomes.filter((one) => typeof one === 'number'))
      const parts = steps.flatMap((step) =>
        step.does === 'send' ? step.transfer : step.does === 'request' ? step.transfers : [],
      )
      if (responses.size > 1) return `a key has one response: ${id} has ${outcomes}`
      if (responses.size === 1 && !(credits.has(id) && parts.every((part) => debits.has(part.id))))
        return `an acknowledged transfer is stored whole: ${id}`
      if (credits.has(id) && outcomes.every((one) => one === 'unhandled'))
        return `a call that was not handled has no effect: ${id}`
      return []
    })
  }
}

export function auditOrder(books: Books, notes: Notes): string[] {
  const violations: string[] = []
  for (const [from, { debits }] of books)
    for (const [to, { credits }] of books) {
      const common = (ids: number[], others: number[]) =>
        ids.filter((id) => others.includes(id) && !notes.failed.has(id)).join()
      const [sent, received] = [common(debits, credits), common(credits, debits)]
      if (sent !== received) violations.push(`${from} pays ${to} in order: ${sent} arrive as ${received}`)
    }
  return violations
}

function idsIn(books: Books, list: 'debits' | 'credits' | 'refunds'): number[] {
  return [...books.values()].flatMap((wallet) => wallet[list])
}

function setsOf(books: Books) {
  const setOf = (list: Parameters<typeof idsIn>[1]) => new Set(idsIn(books, list))
  return [setOf('debits'), setOf('credits'), setOf('refunds')] as const
}
