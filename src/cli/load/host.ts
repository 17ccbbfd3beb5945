/** `skein load --host`: this machine runs nodes for a coordinator, until its test is over. */
import { type HostWishes, serveAsHost } from '../../lab/load/machines/host-agent.js'
import { tellCoded } from '../failure.js'
import { endingOf } from './ending.js'

/** Resolves with the exit code. What the test has come to is the coordinator's to tell. */
export async function host(wishes: HostWishes): Promise<number> {
  const { exit, failure } = await endingOf((signal) => serveAsHost(wishes, console.error, signal))
  if (failure !== undefined) tellCoded(failure)
  return exit
}
