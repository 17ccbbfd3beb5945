/** A machine-wide lock for test runs, because snippets listen on fixed ports. */
import { connect, createServer, type Socket } from 'node:net'

/** Listening on this port holds the lock, so a crashed holder releases it. */
const PORT = 7299

/** Acquires the lock, and returns a function that releases it. */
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
      // A refusal means that the lock was just released.
      socket.on('error', () => {})
    })
  }
}
