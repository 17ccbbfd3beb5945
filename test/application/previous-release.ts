/** Runs members of the previous release, with its own control plane, on the network and disks of a test cluster. */
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { onTestFinished, vi } from 'vitest'
import type { Logger } from '../../src/base/options/types.js'
import type * as Skein from '../../src/node/index.js'
import { joinWithDependencies } from '../../src/node/join-cluster.js'
import { TestProcess } from '../../src/node/test-cluster/test-process.js'
import { PREVIOUS_RELEASE } from '../package/released/previous.js'
import { buildRelease } from '../package/released/upgrade/build-release.js'

export interface PreviousRelease {
  readonly skein: typeof Skein
  /** A node runs this release if its logger is among these. */
  readonly loggers: WeakSet<Logger>
}

/** Lasts until the end of the current test. */
export async function usePreviousRelease(): Promise<PreviousRelease> {
  const dist = dirname(buildRelease(PREVIOUS_RELEASE.commit))
  const load = (path: string) => import(pathToFileURL(join(dist, path)).href)
  const [skein, node, { MemoryNetwork }] = await Promise.all(
    ['index.js', 'node/join-cluster.js', 'transport/memory/memory-network.js'].map(load),
  )
  const loggers = new WeakSet<Logger>()
  const spy = vi
    .spyOn(TestProcess, 'joinOf')
    .mockImplementation(({ network }) => (options, store, onCreated, host, disk) => {
      if (!loggers.has(options.logger as Logger))
        return joinWithDependencies(options, store, onCreated, host, disk)
      const transport = (given: unknown) => MemoryNetwork.prototype.createTransport.call(network, given)
      const atExit = (steps: { stop(): void; announce(): void }) =>
        host!.atExit!(() => {
          steps.stop()
          steps.announce()
        })
      return node.joinWithDependencies({ ...options, transport }, store, onCreated, { ...host, atExit }, disk)
    })
  onTestFinished(() => spy.mockRestore())
  return { skein, loggers }
}
