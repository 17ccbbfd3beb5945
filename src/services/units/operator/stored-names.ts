/** Finds every name that has stored state, for `skein entities export --all`. */

import { isSkeinError } from '../../../base/errors.js'
import type { StoredName } from '../../../cluster/entity-operator.js'
import * as json from '../../../wire/json.js'
import { LOCK_TABLE_UNIT, SHARD_SIGN } from '../allocation/offer.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { OPERATOR_LIMITS } from './limits.js'
import { type OperatorPorts, serveMembers } from './single-units.js'

const TOPIC = 'skein:unit-names'
const DECLARED = json.list(json.object({ name: json.text, isPersisted: json.flag }))

function declaredBy({ units }: OperatorPorts) {
  return [...units.declared].map(({ offer, program }) => ({
    name: offer.group,
    isPersisted: program.isPersisted,
  }))
}

export function serveStoredNames(ports: OperatorPorts): void {
  serveMembers(ports.units.runtime, TOPIC, () => json.encode(DECLARED, declaredBy(ports)))
}

/** The persisted names that members declare, and those that have run and that no available member declares. */
export async function storedNamesOf(ports: OperatorPorts): Promise<StoredName[]> {
  const { cluster } = ports.units.runtime
  const others = cluster.state.members.filter(
    ({ uid, status, reachability }) =>
      uid !== cluster.self.uid && status === 'up' && reachability !== 'unreachable',
  )
  const answers = others.map(({ uid }) =>
    cluster.request({ uid }, TOPIC, '', { timeoutMs: OPERATOR_LIMITS.namesTimeoutMs }).then(
      (answer) => json.decode(DECLARED, answer) ?? [],
      (error) => (isSkeinError(error, 'ERR_SKEIN_NO_HANDLER') ? [] : Promise.reject(error)),
    ),
  )
  const declared = [declaredBy(ports), ...(await Promise.all(answers))].flat()
  const names = new Map<string, boolean>()
  for (const { key } of ports.directory.list(UNIT_PREFIX))
    names.set(key.slice(UNIT_PREFIX.length).split(SHARD_SIGN)[0]!, false)
  for (const { name } of declared) names.delete(name)
  for (const { name, isPersisted } of declared) if (isPersisted) names.set(name, true)
  names.delete(LOCK_TABLE_UNIT)
  return [...names.keys()].sort().map((name) => ({ name, isDeclared: names.get(name)! }))
}
