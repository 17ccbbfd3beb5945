/** The options that say where a node runs. */
import { CORE_LIMITS } from '../core/limits.js'
import { siteOf } from '../core/site.js'
import { text } from '../options/checks.js'
import { InvalidOptionError } from '../options/invalid-option.js'
import type { Reader } from '../options/reader.js'
import type { ResolvedOptions } from './member-options.js'

const siteName = text(CORE_LIMITS.siteNameBytesMax)

export function readSite(reader: Reader, roles: readonly string[]): Pick<ResolvedOptions, 'zone' | 'host'> {
  const site = {
    zone: reader.optional('zone', siteName, undefined),
    host: reader.optional('host', siteName, undefined),
  }
  const names = Object.keys(siteOf(site) ?? {})
  const rolesMax = CORE_LIMITS.rolesPerMemberMax - names.length
  if (roles.length > rolesMax)
    throw new InvalidOptionError('roles', roles.length, `at most ${rolesMax} beside ${names.join(' and ')}`)
  return site
}
