// Processes that are asked by message, and end with this one.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

export async function start(name, setting, execArgv = []) {
  const file = fileURLToPath(new URL(`./${name}.mjs`, import.meta.url))
  const child = fork(file, [JSON.stringify(setting)], {
    execArgv,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const failed = once(child, 'exit').then(([code, signal]) => {
    throw new Error(`${name} ended with ${signal ?? code}`)
  })
  failed.catch(() => {})
  let asked = 0
  const waiting = new Map()
  child.on('message', ({ id, ...answer }) => waiting.get(id)?.(answer))
  const [ready] = await Promise.race([once(child, 'message'), failed])
  return {
    ready,
    ask(what = {}) {
      const id = ++asked
      const answered = new Promise((answer) => waiting.set(id, answer))
      child.send({ id, ...what })
      return Promise.race([answered, failed])
    },
    async end() {
      if (child.exitCode !== null || child.signalCode !== null) return
      child.disconnect()
      await once(child, 'exit')
    },
  }
}
