/** Records in the directory why a unit keeps failing, so that its callers on any node are told the cause. */
import { internal } from '../../../cluster/events/hub.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../membership/model/model.js'
import { textOf } from '../../../messaging/failures.js'
import type { Directory } from '../../directory/directory.js'

export const FAILURE_PREFIX = 'unit-failure/'
const CAUSE_LENGTH_MAX = 400

export function recordFailures(
  { cluster, logger }: ServiceRuntime,
  directory: Directory,
  isRecorded: (unit: string) => boolean,
): void {
  const record = (unit: string, cause?: string) => {
    const key = FAILURE_PREFIX + unit
    try {
      if (cause !== undefined) directory.put(key, { uid: cluster.self.uid, cause })
      else if (directory.get(key) !== undefined) directory.remove(key)
    } catch (err) {
      logger.debug({ err, unit }, 'the failure of a unit was not recorded in the directory')
    }
  }
  cluster.on(
    'unitFailed',
    internal<'unitFailed'>(({ unit, error }) => {
      if (isRecorded(unit)) record(unit, textOf(error).slice(0, CAUSE_LENGTH_MAX))
    }),
  )
  for (const type of ['unitStarted', 'unitStopped'] as const) cluster.on(type, ({ unit }) => record(unit))
}

/** Describes the failure, if the unit is failing on a reachable member. */
export function failureOf(
  directory: Pick<Directory, 'get'>,
  members: readonly Member[],
  unit: string,
): string | undefined {
  const { uid, cause } = (directory.get(FAILURE_PREFIX + unit)?.value ?? {}) as Record<string, unknown>
  const owner = members.find((member) => member.uid === uid && member.reachability === 'reachable')
  return owner && cause !== undefined ? `it fails on ${owner.nodeId}: ${cause}` : undefined
}
