/** Runs the processes of the auction or the payments example, and the `skein` command against them. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { onTestFinished } from 'vitest'
import { ROOT } from '../../repo/source/tree.js'
import { folderForTest } from '../../support/folders.js'
import { reservePorts } from '../../support/ports.js'

export const EXAMPLE = join(ROOT, 'examples/auction')
export const run = promisify(execFile)
/** For `expect.poll`. Each attempt may start a process. */
export const PATIENT = { timeout: 90_000, interval: 1000 }

/** A nodeId names its script, as in `worker-1`. The first three are the seeds. */
export async function deploymentOf(
  nodeIds: readonly string[],
  shared: Record<string, string> = {},
  example = EXAMPLE,
) {
  const folder = folderForTest()
  const addresses = (await reservePorts(nodeIds.length)).map((port) => `127.0.0.1:${port}`)
  const processes = new Map<string, { child: ChildProcess; exit: Promise<unknown[]> }>()
  // The control sockets of each deployment have their own folder.
  const base = { ...process.env, XDG_RUNTIME_DIR: folder, TMPDIR: folder }
  const dataDir = (nodeId: string) => join(folder, nodeId)

  function start(nodeId: string, own: Record<string, string> = {}): Promise<void> {
    const role = nodeId.split('-')[0]
    const env = {
      ...base,
      SKEIN_NODE_ID: nodeId,
      SKEIN_LISTEN: addresses[nodeIds.indexOf(nodeId)],
      SKEIN_SEEDS: addresses.slice(0, 3).join(),
      SKEIN_DATA_DIR: role === 'gateway' ? undefined : dataDir(nodeId),
      ...shared,
      ...own,
    }
    const child = spawn(process.execPath, [join(example, `${role}.mjs`)], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const exit = once(child, 'close')
    processes.set(nodeId, { child, exit })
    const printed: string[] = []
    return new Promise((resolve, reject) => {
      createInterface(child.stdout).on('line', (line) => {
        printed.push(line)
        if (line.includes(`the ${role} is ready`)) resolve()
      })
      void exit.then(() => reject(new Error(`${nodeId} ended:\n${printed.join('\n')}`)))
    })
  }

  /** Resolves with the exit code. */
  async function stop(nodeId: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<unknown> {
    const { child, exit } = processes.get(nodeId)!
    child.kill(signal)
    return (await exit)[0]
  }

  async function skein(nodeId: string, ...args: string[]): Promise<string> {
    const command = [join(ROOT, 'dist/cli/main.js'), ...args, '--agent', nodeId]
    return (await run(process.execPath, command, { env: base, cwd: folder })).stdout
  }

  const freeze = (nodeId: string) => processes.get(nodeId)!.child.kill('SIGSTOP')
  const startAll = (some = nodeIds) => Promise.all(some.map((nodeId) => start(nodeId)))
  const stopAll = (signal?: NodeJS.Signals, some = [...processes.keys()]) =>
    Promise.all(some.map((nodeId) => stop(nodeId, signal)))
  onTestFinished(async () => void (await stopAll('SIGKILL')))
  return { folder, dataDir, start, startAll, stop, stopAll, freeze, skein }
}
