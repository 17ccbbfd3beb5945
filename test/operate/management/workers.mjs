// Starts nodes in workers and prints the outcome.
import cluster from 'node:cluster'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { isMainThread, parentPort, Worker } from 'node:worker_threads'

const [kind, folder, ...ports] = process.argv.slice(2)

async function join() {
  const { joinCluster } = await import('../../../dist/node/index.js')
  const { serveManagement } = await import('../../../dist/operate/management/index.js')
  const node = await joinCluster({ name: 'workers', listen: '127.0.0.1:0', transport: 'net' })
  return { node, serve: (port, host) => serveManagement(node, { listen: `127.0.0.1:${port}`, host }) }
}

if (kind === 'thread' && isMainThread) {
  const worker = new Worker(fileURLToPath(import.meta.url), { argv: [kind] })
  const [host] = await once(worker, 'message')
  await worker.terminate()
  console.log(JSON.stringify(host))
} else if (kind === 'thread') {
  parentPort.postMessage((await (await join()).serve(0, 'auto')).host)
} else if (cluster.isPrimary) {
  let shared = 0
  cluster.on('listening', () => {
    shared += 1
  })
  const workers = [cluster.fork(), cluster.fork()]
  const reported = await Promise.all(workers.map(async (worker) => (await once(worker, 'message'))[0]))
  for (const worker of workers) worker.process.kill('SIGKILL')
  await Promise.all(workers.map((worker) => once(worker, 'exit')))
  console.log(JSON.stringify({ reported, shared }))
  process.exit()
} else {
  const { node, serve } = await join()
  const { serveControl } = await import('../../../dist/operate/control-socket/server.js')
  await serveControl(node, { path: `${folder}/${cluster.worker.id}` })
  const outcome = (port, host) =>
    serve(port, host).then(
      (server) => server.port,
      (error) => error.message,
    )
  process.send([await outcome(ports[0], 'http'), await outcome(ports[1], 'auto'), await outcome(0, 'http')])
}
