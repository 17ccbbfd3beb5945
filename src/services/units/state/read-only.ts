/** Tells whether a message goes to a handler that was declared with `{ readOnly: true }`. */

import { processWide } from '../../../base/platform/process-wide.js'
import { firstName } from '../delivery/protocol.js'

/** A value that cannot be modified at any depth. */
export type DeepReadonly<T> = T extends
  | string
  | number
  | boolean
  | bigint
  | Date
  | ArrayBufferView
  | ((...args: never) => unknown)
  ? T
  : T extends ReadonlyMap<infer Key, infer Value>
    ? ReadonlyMap<Key, DeepReadonly<Value>>
    : T extends ReadonlySet<infer Item>
      ? ReadonlySet<DeepReadonly<Item>>
      : T extends object
        ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
        : T

/** A function that wraps a handler is not in this map, since it may modify the state itself. */
const topicsByHandler = processWide('readOnlyTopics', new WeakMap<object, ReadonlySet<string | undefined>>())

export function markReadOnly(handler: object, topics: readonly string[]): void {
  if (topics.length > 0) topicsByHandler.set(handler, new Set(topics))
}

export function readOnlyTest(handler: object): (message: Uint8Array) => boolean {
  const topics = topicsByHandler.get(handler)
  return (message) => topics?.has(firstName(message)) === true
}
