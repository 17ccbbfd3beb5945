/** Documents have ports in them, as their readers do: two runs of the tests on one machine use them one after the other. */
import { connect, createServer, type Socket } from 'node:net'

/** Whoever listens here has its turn, which ends with its process at the latest. */
const PORT = 7299

/** Resolves when it is this run's turn, with what ends that. */
export async function turn(): Promise<() => void> {
  for (;;) {
    const waiting = new Set<Socket>()
    const server = createServer((socket) => waiting.add(socket.on('error', () => {})))
    const isOurs = await new Promise<boolean>((resolve) => {
      server.once('error', () => resolve(false)).listen(PORT, '127.0.0.1', () => resolve(true))
    })
    if (isOurs)
      return () => {
        server.close()
        for (const socket of waiting) socket.destroy()
      }
    await new Promise((resolve) => {
      const socket = connect(PORT, '127.0.0.1').once('close', resolve)
      // Refused: it has ended meanwhile.
      socket.on('error', () => {})
    })
  }
}
