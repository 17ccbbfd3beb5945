// A management server before one node of a scene, in a process of its own: `fork('serve.mjs', ['50'])`. It tells its `url`, and obeys
// `trouble` and `talk`, which it answers when there is something to see.
import { serveManagement } from '../../../dist/operate/management/server.js'
import { SCENES } from './scenes.mjs'

/** 100 events a second. */
const TALK_EVERY_MS = 10

const { scene, trouble } = await SCENES[process.argv[2]]()
const { url } = await serveManagement(scene.cluster, { listen: '127.0.0.1:0' })
process.on('message', async (wish) => {
  if (wish === 'trouble') await trouble()
  if (wish === 'talk') talk()
  process.send({ done: wish })
})
process.on('disconnect', () => process.exit())
process.send({ url })

/** Timers are late on a busy machine: what should have been said by now is said. */
function talk() {
  let dueMs = performance.now()
  setInterval(() => {
    for (; dueMs <= performance.now(); dueMs += TALK_EVERY_MS) scene.hear(TALK_EVERY_MS)
  }, TALK_EVERY_MS)
}
