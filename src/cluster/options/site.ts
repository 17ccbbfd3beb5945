/** Reads the options that describe a node's location: zone, host and data centre. */

import { addressList, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Reader } from '../../base/options/reader.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import { siteOf } from '../../membership/model/site.js'
import type { ResolvedOptions } from './member-options.js'

const siteName = text(CORE_LIMITS.siteNameBytesMax)
const contactList = addressList(0, CORE_LIMITS.seedsMax)

export function readSite(
  reader: Reader,
  roles: readonly string[],
): Pick<ResolvedOptions, 'zone' | 'host' | 'dataCenter' | 'dataCenterContacts'> {
  const site = {
    zone: reader.optional('zone', siteName, undefined),
    host: reader.optional('host', siteName, undefined),
    dataCenter: reader.optional('dataCenter', siteName, undefined),
  }
  const dataCenterContacts = reader.optional('dataCenterContacts', contactList, [])
  if (dataCenterContacts.length > 0 && site.dataCenter === undefined)
    throw new InvalidOptionError(
      'dataCenter',
      undefined,
      'the name of the local data centre, which dataCenterContacts requires',
    )
  const names = Object.keys(siteOf(site) ?? {})
  // On the wire, each of these names is sent as an extra role (`wire/labels.ts`).
  const rolesMax = CORE_LIMITS.rolesPerMemberMax - names.length
  if (roles.length > rolesMax)
    throw new InvalidOptionError('roles', roles.length, `at most ${rolesMax} beside ${names.join(' and ')}`)
  return { ...site, dataCenterContacts }
}

/** The announcement of a disk is sent as a role too. */
export function hasRoomForLabel(options: ResolvedOptions): boolean {
  return options.roles.length + Object.keys(siteOf(options) ?? {}).length < CORE_LIMITS.rolesPerMemberMax
}
