// A test program for `skein load` with options, handlers, flows and `measure` calls.
import { setTimeout as sleep } from 'node:timers/promises'
import { message } from 'skein'

const double = message('double')

export const options = ({ index }) => ({ roles: [index === 0 ? 'first' : 'other'] })

export function setup(cluster, { options, count }) {
  cluster.handle(double, (value) => options.factor * value)
  cluster.handle('note', () => count('notes'))
  count('starts')
}

export const traffic = {
  double: {
    perSecond: 20,
    call: async (cluster) => {
      if ((await cluster.request('node-0', double, 21)) !== 42) throw new Error('wrong')
    },
  },
  note: 'send:20/s,to=role:first,topic=note',
}

export default async function (_cluster, { index, signal, measure, options }) {
  if (options.throws) throw new Error('out of order')
  while (index === 1) {
    await measure('own', () => Promise.reject(new Error('sold out'))).catch(() => {})
    await sleep(100, undefined, { signal })
  }
}
