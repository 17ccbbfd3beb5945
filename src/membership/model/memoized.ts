/**
 * Caches a pure function by the identity of its immutable argument. A node then scans a member list once, and
 * the nodes of one process, which share their lists, share the result too.
 */
export function memoized<Key extends object, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const results = new WeakMap<Key, Value>()
  return (key) => {
    let result = results.get(key)
    if (result === undefined) {
      result = compute(key)
      results.set(key, result)
    }
    return result
  }
}
