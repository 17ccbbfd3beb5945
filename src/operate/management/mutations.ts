/** Validates the bodies of POST requests before executing them. */

import { parseAddress } from '../../base/address.js'
import { inexactNumberIn, jsonSizeFault } from '../../base/options/json-text.js'
import type { Answers } from './answers.js'
import { type Reply, refusal } from './exchange.js'
import { MANAGEMENT_LIMITS } from './limits.js'

type Fields = Readonly<Record<string, unknown>>

/** Rejects unknown fields, because ignoring a misspelt one could change the request's effect. */
function withFields<R>(body: string, known: readonly string[], act: (fields: Fields) => R): R | Reply {
  let fields: unknown
  try {
    fields = JSON.parse(body)
  } catch {
    return refusal(400, 'badRequest', 'the body is not JSON; nothing changed')
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    return refusal(400, 'invalidArgument', 'the body must be a JSON object; nothing changed')
  const unknownKey = Object.keys(fields).find((key) => !known.includes(key))
  if (unknownKey === undefined) return act(fields as Fields)
  const why = `the body has an unknown field ${JSON.stringify(unknownKey.slice(0, 80))}: expected ${known.length === 0 ? 'none' : known.join(', ')}; nothing changed`
  return refusal(400, 'invalidArgument', why)
}

function invalid(expected: string): Reply {
  return refusal(400, 'invalidArgument', `${expected}; nothing changed`)
}

const NODE = 'node must be a nodeId, an address or a uid'

export function down(answers: Answers, body: string): Reply {
  return withFields(body, ['node', 'onlyUnreachable'], ({ node, onlyUnreachable = false }) => {
    if (typeof node !== 'string') return invalid(NODE)
    if (typeof onlyUnreachable !== 'boolean') return invalid('onlyUnreachable must be true or false')
    return answers.down(node, onlyUnreachable)
  })
}

export function leave(answers: Answers, body: string): Reply {
  return withFields(body, ['node'], ({ node }) =>
    typeof node === 'string' ? answers.leave(node) : invalid(NODE),
  )
}

export function found(answers: Answers, body: string): Reply {
  return withFields(body, [], () => answers.found())
}

export function goOnWithout(answers: Answers, body: string): Reply {
  return withFields(body, ['nodes'], ({ nodes }) =>
    Array.isArray(nodes) && nodes.every((node) => typeof node === 'string')
      ? answers.goOnWithout(nodes)
      : invalid('nodes must be a list of nodeIds, addresses or uids'),
  )
}

export function join(answers: Answers, body: string): Reply {
  return withFields(body, ['seeds'], ({ seeds }) => {
    const fits =
      Array.isArray(seeds) &&
      seeds.length > 0 &&
      seeds.length <= MANAGEMENT_LIMITS.seedsMax &&
      seeds.every((seed) => typeof seed === 'string' && parseAddress(seed) !== undefined)
    return fits
      ? answers.join(seeds)
      : invalid(`seeds must be 1 to ${MANAGEMENT_LIMITS.seedsMax} strings such as "10.0.0.5:7355"`)
  })
}

export function entities(answers: Answers, body: string): Reply | Promise<Reply> {
  const fault = jsonSizeFault(Buffer.byteLength(body), 'the node') ?? inexactNumberIn(body)
  if (fault !== undefined)
    return refusal(400, 'invalidArgument', `the body is refused, and nothing changed: ${fault}`)
  return withFields(body, ['action', 'name', 'id', 'after', 'entities'], (fields) => answers.entities(fields))
}
