// Serves the dashboard for one node of a scene: `serve.mjs SIZE`. Sends its `url` to the parent, then accepts
// the commands `trouble` and `talk`.
import { serveManagement } from '../../../dist/operate/management/server.js'
import { serve } from '../../lib/serve.mjs'
import { SCENES } from './scenes.mjs'

/** 100 events per second. */
const TALK_EVERY_MS = 10

const { scene, trouble } = await SCENES[process.argv[2]]()
const { url } = await serveManagement(scene.cluster, { listen: '127.0.0.1:0' })
serve({ trouble, talk }, { url })

/** Emits events at a fixed rate, and catches up after a late timer. */
function talk() {
  let dueMs = performance.now()
  setInterval(() => {
    for (; dueMs <= performance.now(); dueMs += TALK_EVERY_MS) scene.hear(TALK_EVERY_MS)
  }, TALK_EVERY_MS)
}
