/** A bank whose handlers follow a script. Each booking is a debit and a credit, in separate steps. */
import {
  type Cluster,
  dispatch,
  message,
  on,
  text,
  type Unit,
  type UnitContext,
} from '../../../src/node/index.js'
import type { TestCluster } from '../../../src/node/subpaths/testing.js'

export const ANNOUNCEMENTS = ['publish', 'route', 'tell'] as const
export type Step = 'debit' | 'credit' | 'wait' | 'request' | 'throw' | (typeof ANNOUNCEMENTS)[number]

export interface Booking {
  readonly id: number
  readonly steps: readonly Step[]
}

export interface Books {
  debits: number[]
  credits: number[]
}

export const book = message<Booking, void>('bank.book')
export const statement = message<void, Books>('bank.statement')
const booked = message<number, void>('bank.booked')
const rate = message<void, number>('bank.rate')

export const THROWN = 'the booking was declined'
/** Entities with a typed state and with a hand-written snapshot, a singleton, and a job with a snapshot. */
export const ACCOUNTS = ['anna', 'ben', 'till', 'vault', 'branch'] as const
export type Accounts = Record<(typeof ACCOUNTS)[number], Unit>

const empty = (): Books => ({ debits: [], credits: [] })
const encode = (books: Books) => Buffer.from(JSON.stringify(books))
const decode = (bytes: Uint8Array): Books => JSON.parse(text(bytes))

/** Adds the id of each announcement that arrives to `heard`. */
export function openBank(node: Cluster, test: TestCluster, heard: Set<number>): Accounts {
  const [topic, router] = [node.topic(booked), node.router()]
  const hear = (id: number) => void heard.add(id)
  topic.subscribe(hear)
  node.handle(booked, hear)
  node.handle(rate, () => 1)
  const auditor = node.sharded('auditors', {
    shards: 1,
    factory: () => ({ handle: dispatch(on(booked, hear)) }),
  })

  /** It is synchronous unless a step waits. */
  function perform({ id, steps }: Booking, books: Books): void | Promise<void> {
    for (const [at, step] of steps.entries()) {
      const rest = () => perform({ id, steps: steps.slice(at + 1) }, books)
      if (step === 'wait') return test.sleep(1 + (id % 20)).then(rest)
      if (step === 'request') return node.request(node.self, rate).then(rest)
      if (step === 'throw') throw new Error(THROWN)
      if (step === 'debit') books.debits.push(id)
      if (step === 'credit') books.credits.push(id)
      if (step === 'publish') topic.publish(id)
      if (step === 'route') router.send(booked, id)
      if (step === 'tell') auditor.entity('first').send(booked, id)
    }
  }

  const handle = dispatch<[Books, Uint8Array, UnitContext]>(
    on(book, perform),
    on(statement, (_, books) => books, { readOnly: true }),
  )
  const accounts = node.sharded('accounts', { shards: 2, state: empty(), passivateAfterMs: 300, handle })
  const tills = node.sharded('tills', {
    shards: 1,
    factory(_id, _context, kept) {
      const books = kept === undefined ? empty() : decode(kept)
      return {
        handle: dispatch(
          on(book, (booking) => perform(booking, books)),
          on(statement, () => books),
        ),
        snapshot: () => encode(books),
      }
    },
  })
  /** Its saves must not store a part of a booking. */
  async function run(_: Books, { signal, save }: UnitContext): Promise<void> {
    while (!signal.aborted) await test.sleep(40).then(() => save().catch(() => {}))
  }
  if (node.self.nodeId === 'node-0')
    node.host('branch', { create: empty, restore: decode, snapshot: encode, handle })
  return {
    anna: accounts.entity('anna'),
    ben: accounts.entity('ben'),
    till: tills.entity('till'),
    vault: node.singleton('vault', { state: empty(), handle, run }),
    branch: node.unit('branch'),
  }
}
