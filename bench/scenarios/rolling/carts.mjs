// The entity type that both the workers and the client declare.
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
