/** Lists entities by querying each shard in bounded pages. Listing starts no entity. */

import { SkeinError } from '../../../base/errors.js'
import * as json from '../../../wire/json.js'
import { hashOf } from '../allocation/placement.js'
import { shardQuery } from '../delivery/protocol.js'
import type { Unit } from '../delivery/unit.js'
import { UNIT_LIMITS } from '../limits.js'

export interface EntityInfo {
  readonly id: string
  /** True if the entity is in memory; false if only its saved state exists. */
  readonly isRunning: boolean
}

/**
 * Iterate with `for await`. No entity appears twice, even if others start or stop meanwhile. Iteration and
 * `count` reject like `request` if a shard does not respond.
 */
export interface EntityList extends AsyncIterable<EntityInfo> {
  count(): Promise<number>
}

/** Selects a page by the hash of the entity ids. Without `parts`, only the count is returned. */
interface Query {
  readonly part?: number | undefined
  readonly parts?: number | undefined
}

interface Answer {
  readonly count: number
  readonly running: readonly string[]
  /** Entities that are not in memory. The key is part of the wire format. */
  readonly resting: readonly string[]
}

export const QUERY = json.object<Query>({ part: json.optional(json.count), parts: json.optional(json.count) })
export const ANSWER = json.object<Answer>({
  count: json.count,
  running: json.list(json.text),
  resting: json.list(json.text),
})

export function entityList(shards: readonly string[], unitOf: (name: string) => Unit): EntityList {
  const ask = async (shard: string, query: Query): Promise<Answer> => {
    const request = shardQuery(JSON.stringify(QUERY.write(query)))
    return readAnswer(shard, await unitOf(shard).request(request, { idempotent: true }))
  }
  return {
    count: async () => {
      const answers = await Promise.all(shards.map((shard) => ask(shard, {})))
      return answers.reduce((sum, { count }) => sum + count, 0)
    },
    async *[Symbol.asyncIterator]() {
      for (const shard of shards) {
        const { count } = await ask(shard, {})
        const parts = Math.ceil(count / UNIT_LIMITS.entitiesListed)
        for (let part = 0; part < parts; part += 1) {
          const { running, resting } = await ask(shard, { part, parts })
          for (const id of running) yield { id, isRunning: true }
          for (const id of resting) yield { id, isRunning: false }
        }
      }
    },
  }
}

export function answerQuery(bytes: Uint8Array, all: Iterable<EntityInfo>, count: number): Uint8Array {
  const query = json.decode(QUERY, bytes)
  if (query === undefined) throw new Error('a query for entities is malformed')
  const { part, parts } = query
  const running: string[] = []
  const resting: string[] = []
  if (part !== undefined && parts !== undefined)
    for (const { id, isRunning } of all)
      if (partOf(id, parts) === part) (isRunning ? running : resting).push(id)
  return json.encode(ANSWER, { count, running, resting })
}

/** Skips the low bits of the hash, which have already selected the shard. */
function partOf(id: string, parts: number): number {
  return (hashOf(id) >>> 12) % parts
}

function readAnswer(shard: string, bytes: Uint8Array): Answer {
  const answer = json.decode(ANSWER, bytes)
  if (answer !== undefined) return answer
  throw new SkeinError('ERR_SKEIN_REMOTE_ERROR', `${shard} returned a malformed entity list`)
}
