// A worker process that exposes the exports of the module named by its argument.
import { register } from 'node:module'

register('./resolve-peers.mjs', import.meta.url)
const module = await import(new URL(process.argv[2], import.meta.url))

process.on('message', async ({ asks, name, given }) => {
  if (asks === undefined) return
  try {
    process.send({ answers: asks, result: await module[name](...given) })
  } catch (error) {
    process.send({ answers: asks, error: error?.stack ?? JSON.stringify(error) })
  }
})
process.send({})
