// The entities that the workers and whoever asks them offer alike.
import { setTimeout as sleep } from 'node:timers/promises'

export const CARTS = (workMs, note = () => {}) => ({
  shards: 24,
  factory: () => ({
    handle: async (bytes) => {
      note(bytes)
      await sleep(workMs / 10)
      return bytes
    },
  }),
})
