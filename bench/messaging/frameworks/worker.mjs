// A worker process that exposes the exports of the module named by its argument.
import { register } from 'node:module'
import { serve } from '../../lib/serve.mjs'

register('./resolve-peers.mjs', import.meta.url)
serve(await import(new URL(process.argv[2], import.meta.url)))
