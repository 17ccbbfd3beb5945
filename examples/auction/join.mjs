/** How every process joins and leaves. `SKEIN_*` variables supply its addresses, nodeId, secret and folder. */
import pino from 'pino'
import { joinCluster, keepMajority, optionsFromEnv, serveControl } from 'skein'

export const log = pino()

export async function joinAs(role, setup) {
  const cluster = await joinCluster(
    optionsFromEnv(process.env, {
      name: 'auction',
      roles: [role],
      // Only workers count, so they continue however many gateways crash.
      downing: keepMajority({ role: 'worker' }),
      appVersion: process.env.APP_VERSION ?? '1.0.0',
      // Only for restoring folders that were copied at different times.
      acceptOlderSnapshots: process.env.ACCEPT_OLDER_SNAPSHOTS === 'true',
      logger: log,
      setup,
    }),
  )
  for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => cluster.shutdown())
  cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))
  await serveControl(cluster) // for the `skein` command
  return cluster
}
