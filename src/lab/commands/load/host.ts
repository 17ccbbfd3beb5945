/** Implements `skein load --host`: runs nodes for a coordinator until its test ends. */

import { printCodedFailure } from '../../../cli/failure.js'
import { type HostConfig, serveAsHost } from '../../load/machines/host-agent.js'
import { endingOf } from './ending.js'

/** Resolves with the exit code. Only the coordinator reports test results. */
export async function host(config: HostConfig): Promise<number> {
  const { exit, failure } = await endingOf((signal) => serveAsHost(config, console.error, signal))
  if (failure !== undefined) printCodedFailure(failure)
  return exit
}
