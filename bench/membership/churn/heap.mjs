// Splits the live heap into data and code. Heap statistics cannot do that: the JIT compiler keeps its type
// feedback and hidden classes in the same space as ordinary objects.
import { json } from 'node:stream/consumers'
import { getHeapSnapshot } from 'node:v8'

const CODE_TYPES = ['code', 'object shape']
/** V8's own bookkeeping, such as its lists of dependent code and of retained hidden classes. */
const CODE_NAMES = /^system \/ (WeakArrayList|ProtectedFixedArray|SharedFunctionInfoWrapper)$/

export async function measureHeap() {
  const { snapshot, nodes, strings } = await json(getHeapSnapshot())
  const fields = snapshot.meta.node_fields
  const [typeAt, nameAt, sizeAt] = ['type', 'name', 'self_size'].map((field) => fields.indexOf(field))
  const types = snapshot.meta.node_types[typeAt]
  const sizes = { dataBytes: 0, codeBytes: 0 }
  for (let at = 0; at < nodes.length; at += fields.length) {
    const isCode =
      CODE_TYPES.includes(types[nodes[at + typeAt]]) || CODE_NAMES.test(strings[nodes[at + nameAt]])
    sizes[isCode ? 'codeBytes' : 'dataBytes'] += nodes[at + sizeAt]
  }
  return sizes
}
