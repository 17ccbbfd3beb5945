// Splits the live heap into data and code. Heap statistics cannot do that: the JIT compiler keeps its type
// feedback and hidden classes in the same space as ordinary objects.
import { json } from 'node:stream/consumers'
import { getHeapSnapshot } from 'node:v8'

const CODE_TYPES = ['code', 'object shape']

export async function measureHeap() {
  const { snapshot, nodes } = await json(getHeapSnapshot())
  const fields = snapshot.meta.node_fields
  const [typeAt, sizeAt] = [fields.indexOf('type'), fields.indexOf('self_size')]
  const types = snapshot.meta.node_types[typeAt]
  const sizes = { dataBytes: 0, codeBytes: 0 }
  for (let at = 0; at < nodes.length; at += fields.length)
    sizes[CODE_TYPES.includes(types[nodes[at + typeAt]]) ? 'codeBytes' : 'dataBytes'] += nodes[at + sizeAt]
  return sizes
}
