/** Assigns the nodes of a plan to zones and data centres. */
import type { Address } from '../../../base/address.js'
import type { MachineSettings } from '../../../membership/model/settings.js'
import { siteOf } from '../../../membership/model/site.js'
import type { PlanSettings } from '../plan/plan.js'

/** The centre of the plan's own nodes is number 0. */
export function centerName(center: number): string {
  return `dc${center}`
}

export function centerHost(center: number): string {
  return `10.${center}.0.1`
}

/** Round-robin, with node 1 in the first zone. */
export function zoneOf(number: number, zones: number): string | undefined {
  return zones === 0 ? undefined : `z${((number - 1) % zones) + 1}`
}

/** The site settings of the node `n<number>` in that centre. */
export function siteSettings(
  { zones, otherCenters }: PlanSettings,
  center: number,
  nodeId: string,
): Partial<MachineSettings> {
  const dataCenter = otherCenters === 0 ? undefined : centerName(center)
  const site = siteOf({ zone: zoneOf(Number(nodeId.slice(1)), zones), dataCenter })
  if (site === undefined) return {}
  // Each centre has contacts in only one other, and must discover the rest.
  const host = centerHost(center === otherCenters ? Math.max(1, center - 1) : center + 1)
  const dataCenterContacts: Address[] = [7000, 7001].map((port) => ({ host, port }))
  return dataCenter === undefined ? { site } : { site, dataCenterContacts }
}
